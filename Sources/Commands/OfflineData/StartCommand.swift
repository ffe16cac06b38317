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
        words += ["--listen-peer-urls", urls.map(listenURL).joined(separator: ",")]
    }
    if !clientURLs.isEmpty, clientURLs != ["http://localhost:2379"] {
        words += ["--advertise-client-urls", clientURLs.joined(separator: ",")]
        words += ["--listen-client-urls", clientURLs.map(listenURL).joined(separator: ",")]
    }
    return commandLine(words)
}

/// Converts an advertised URL to a listen URL. A server can't listen on a hostname, so we substitute all interfaces.
private func listenURL(_ text: String) -> String {
    guard let url = try? MemberURL(text), !url.isLoopback else { return text }

    // Only an IPv6 address contains colons, and an IPv4 address is all digits and dots.
    let isIPAddress = url.host.contains(":") || url.host.allSatisfy { $0.isNumber || $0 == "." }
    guard !isIPAddress, let port = url.address.split(separator: ":").last else { return text }
    return "\(url.scheme.rawValue)://0.0.0.0:\(port)"
}
