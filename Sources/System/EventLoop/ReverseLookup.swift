// ReverseLookup.swift: finds all the names of an IP address.
//
// DNS stores them as PTR records, under a name that spells the address backward:
//
//     3.0.0.10.in-addr.arpa    PTR    etcd-0.etcd.default.svc.cluster.local
//     3.0.0.10.in-addr.arpa    PTR    10-0-0-3.etcd-client.default.svc.cluster.local
//
// A Kubernetes pod has one record for each Service that it's behind, in no particular order. The C library's
// reverse lookup only returns the first, so we do what Go's resolver does: read /etc/hosts, and ask DNS if the address
// isn't there.
//
// SHOWN BY  Tests/Processes/Cluster/test_peer_dns.py
// READ NEXT  DefaultRoute.swift

internal import Bytes
internal import CResolver
internal import Disk
internal import Files

extension SocketAddress {
    /// The names of the host with this address, without trailing dots. This may block for seconds, so call it inside
    /// `EventLoop.lookUp`.
    package func lookUpNames() -> [String] {
        guard !hostBytes.isEmpty else { return [] }
        let localNames = namesInHostsFile()
        return localNames.isEmpty ? namesInDNS() : localNames
    }

    /// Each line of the file has an address followed by its names, and `#` starts a comment.
    private func namesInHostsFile() -> [String] {
        guard let contents = try? FileSystem().contents(of: "/etc/hosts", limit: 64 << 20) else { return [] }
        let wanted = hostBytes
        var names: [Substring] = []
        for line in contents.lossyText.split(whereSeparator: \.isNewline) {
            let words = line.prefix { $0 != "#" }.split(whereSeparator: \.isWhitespace)
            guard let first = words.first,
                Endpoint.tcp(host: String(first), port: 0).numericAddress?.hostBytes == wanted
            else { continue }
            names += words.dropFirst()
        }
        return names.map { String($0.hasSuffix(".") ? $0.dropLast() : $0) }
    }

    private func namesInDNS() -> [String] {
        var text = [CChar](repeating: 0, count: 64 * 1024)
        // SAFETY: the function writes at most `count` bytes and keeps no pointer.
        let length = unsafe resolver_pointers(pointerName, &text, Int32(text.count))
        let bytes = text.prefix(max(0, Int(length))).map { UInt8(bitPattern: $0) }
        return String(decoding: bytes, as: UTF8.self).split(separator: "\n").map(String.init)
    }

    /// The name that holds the PTR records. It has a label for each byte of IPv4, or for each hex digit of IPv6.
    private var pointerName: String {
        let backward = hostBytes.reversed()
        if backward.count == 4 { return backward.map { "\($0)." }.joined() + "in-addr.arpa" }
        return backward.map { "\(String($0 & 0xf, radix: 16)).\(String($0 >> 4, radix: 16))." }.joined() + "ip6.arpa"
    }
}
