// DebugAccess.swift: decides who may use `/debug/faults` and `/debug/trace`.
//
// One endpoint can stop this member, and the other reveals keys and values. By default they can only be enabled on
// loopback addresses, but that isn't enough: any website can make a local browser send requests there, and not every
// local client is the operator. So we reject a request in these cases:
//
//     it has an `Origin` header, so it comes from a website                       403
//     it's plaintext and `Host` doesn't name this server (DNS rebinding)          421
//     auth is enabled, and the member is busy applying an expensive entry         503
//     auth is enabled, and there's no valid token or certificate                  401
//     auth is enabled, and the user doesn't have the root role                    403
//
// Log in before you inject a fault. Logins go through the Raft log, so a partitioned member won't know newer tokens.
//
// READ NEXT  FaultEndpoint.swift
// SHOWN BY  pytest Tests/Processes/API/test_users_and_tokens.py -k debug_pages

internal import Bytes
internal import EtcdAPI
internal import HTTP
internal import HTTP2Session
internal import Member
internal import ServerSettings

struct DebugAccess {
    let server: EtcdServer

    /// Returns whether the client may use the debug endpoints. If it may not, this sends the error response.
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

    /// Disconnects trace readers that are no longer authorized, for example because auth has since been enabled or
    /// they've lost the root role. Call this on every tick.
    func endForbiddenTraces() {
        guard server.member.isAuthEnabled, !server.member.isBusyWithJob else { return }
        server.trace.endpoint?.endReaders { rejectionUnlessRoot($0) != nil }
    }

    private func rejectionUnlessRoot(_ exchange: HTTPExchange) -> APIError? {
        server.member.rejectionUnlessRoot(
            server.authenticator.credentials(
                token: exchange.head["authorization"], commonName: exchange.connection.clientCommonName))
    }

    /// Whether `host` is a name that an attacker's website can't have: an IP address, localhost, or an explicit entry
    /// in `--host-whitelist`. Unlike on the other endpoints, the wildcard `*` doesn't count.
    private func isTrustedHost(_ host: String) -> Bool {
        let isAddress = host.contains(":") || host.utf8.allSatisfy { "0123456789.".utf8.contains($0) }
        if isAddress || host == "localhost" { return true }
        return host != "*" && server.settings.allowedHosts.contains(host)
    }
}

extension HTTPExchange {
    /// The host name or address that the request was sent to, without the port.
    var host: String {
        let text = authority.lossyText
        // An IPv6 address is in brackets, because it contains colons.
        let end = text.hasPrefix("[") ? text.firstIndex(of: "]") : text.lastIndex(of: ":")
        return String(text[..<(end ?? text.endIndex)].drop { $0 == "[" })
    }
}
