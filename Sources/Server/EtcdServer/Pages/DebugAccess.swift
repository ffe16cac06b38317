// DebugAccess.swift: decides who may use `/debug/faults` and `/debug/trace`.
//
// One page can stop this member, and the other shows keys and values. Their flags accept only loopback addresses, but a
// browser on this machine sends the requests of any web site there, and not every local client is the operator:
//
//     request                                                      status
//     it has the header `Origin`: a script of another site         403
//     its `Host` is not a name of this server: DNS rebinding       421
//     auth is enabled, and the member is busy with a job           503
//     auth is enabled, and it has no valid token or certificate    401
//     auth is enabled, and its user lacks the role root            403
//
// LOG IN BEFORE A FAULT BEGINS. A login is an entry of the log, so a member that is cut off accepts no newer token.
//
// READ NEXT  FaultPage.swift
// SHOWN BY  pytest Tests/Processes/API/test_users_and_tokens.py -k debug_pages

internal import Bytes
internal import EtcdAPI
internal import HTTP
internal import HTTP2Session
internal import Member
internal import ServerSettings

struct DebugAccess {
    let server: EtcdServer

    /// Returns false if the client may not use these pages, and has then responded.
    func admits(_ exchange: HTTPExchange) -> Bool {
        if exchange.head["origin"] != nil {
            exchange.respond(403, text: "scripts on websites may not use this page\n")
        } else if !exchange.connection.isTLS, !isTrustedHost(exchange.host) {
            exchange.respond(421, text: "use localhost, an IP address, or a name in --host-whitelist\n")
        } else if server.member.isBusyWithJob, server.member.isAuthEnabled {
            exchange.respond(503, text: "the member is busy with an expensive entry. Try again\n")
        } else if let error = rejectionUnlessRoot(exchange) {
            let advice = "While auth is enabled, send a root token in the Authorization header."
            exchange.respond(error == .permissionDenied ? 403 : 401, text: "\(error.text). \(advice)\n")
        } else {
            return true
        }
        return false
    }

    /// Call this for each tick. A reader may have begun before auth was enabled, or have lost its role since.
    func endForbiddenTraces() {
        guard server.member.isAuthEnabled, !server.member.isBusyWithJob else { return }
        server.trace.page?.endReaders { rejectionUnlessRoot($0) != nil }
    }

    private func rejectionUnlessRoot(_ exchange: HTTPExchange) -> APIError? {
        server.member.rejectionUnlessRoot(
            server.authenticator.credentials(
                token: exchange.head["authorization"], commonName: exchange.connection.clientCommonName))
    }

    /// Whether no web site can have this name. Unlike on the other pages, `*` in `--host-whitelist` does not count.
    private func isTrustedHost(_ host: String) -> Bool {
        let isAddress = host.contains(":") || host.utf8.allSatisfy { "0123456789.".utf8.contains($0) }
        if isAddress || host == "localhost" { return true }
        return host != "*" && server.settings.allowedHosts.contains(host)
    }
}

extension HTTPExchange {
    /// The name or address to which the client has sent the request, without the port.
    var host: String {
        let text = authority.lossyText
        // An IPv6 address is in brackets, because it contains colons.
        let end = text.hasPrefix("[") ? text.firstIndex(of: "]") : text.lastIndex(of: ":")
        return String(text[..<(end ?? text.endIndex)].drop { $0 == "[" })
    }
}
