// StartCommand.swift: builds the `etcd` command line that we suggest after a restore or recovery.
//
// This is the last file of the module.

internal import CommandTree
internal import Membership

/// Returns a shell command that starts a member. `urls` are its peer URLs. An empty name is omitted, and so are
/// URL flags with the default value.
func startCommand(
    _ name: String, in directory: String, log: String? = nil, urls: [String], clientURLs: [String] = []
) -> String {
    var words = ["etcd"]
    if !name.isEmpty { words += ["--name", name] }
    words += ["--data-dir", directory]
    if let log { words += ["--wal-dir", log] }
    if urls != ["http://localhost:2380"] {
        words += ["--initial-advertise-peer-urls", urls.joined(separator: ",")]
        words += ["--listen-peer-urls", listenURLs(for: urls).joined(separator: ",")]
    }
    if !clientURLs.isEmpty, clientURLs != ["http://localhost:2379"] {
        words += ["--advertise-client-urls", clientURLs.joined(separator: ",")]
        words += ["--listen-client-urls", listenURLs(for: clientURLs).joined(separator: ",")]
    }
    return commandLine(words)
}

/// Converts advertised URLs to listen URLs. A server can't listen on a hostname, so we substitute all interfaces.
private func listenURLs(for advertised: [String]) -> [String] {
    // Listening on all interfaces takes the whole port, so that replaces every other URL with the same port.
    let wildcardPorts = advertised.filter(hasHostname).compactMap(port)
    var urls: [String] = []
    for text in advertised {
        var url = text
        if let port = port(of: text), wildcardPorts.contains(port), let scheme = try? MemberURL(text).scheme {
            url = "\(scheme.rawValue)://0.0.0.0:\(port)"
        }
        if !urls.contains(url) { urls.append(url) }
    }
    return urls
}

/// Nil for a Unix domain socket.
private func port(of text: String) -> Substring? {
    guard let url = try? MemberURL(text), url.scheme == .http || url.scheme == .https else { return nil }
    return url.address.split(separator: ":").last
}

private func hasHostname(_ text: String) -> Bool {
    guard let url = try? MemberURL(text), !url.isLoopback else { return false }

    // Only an IPv6 address contains colons, and an IPv4 address is all digits and dots.
    let isIPAddress = url.host.contains(":") || url.host.allSatisfy { $0.isNumber || $0 == "." }
    return !isIPAddress
}
