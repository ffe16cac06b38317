// ServiceRecords.swift: finds the servers of a service in DNS.
//
// An address record says where a host is. An SRV record (RFC 2782) says which hosts and ports provide a service, so
// that programs only need to know the domain:
//
//     _etcd-client._tcp.example.com    SRV    0 0 2379 m1.example.com
//                                             | | |    target
//                                             | | port
//                                             | weight, among records with the same priority
//                                             priority: lower numbers first
//
// READ NEXT  Timer.swift

internal import CResolver
internal import CUV

/// A DNS SRV record: one server that provides a service.
package struct ServiceRecord: Hashable, Sendable {
    /// Clients should use the servers with the lowest priority that are running.
    package let priority: Int
    package let port: UInt16
    /// The server's host name.
    package let target: String

    /// Uses the resolver of the system, which may block for seconds. Call it at startup or inside `EventLoop.lookUp`.
    /// The records are sorted, because DNS returns them in a different order each time.
    package static func lookUp(_ name: String) throws(SystemError) -> [ServiceRecord] {
        // The C shim decodes the DNS response into one line of text per record.
        var text = [CChar](repeating: 0, count: 16 * 1024)
        // SAFETY: the function writes at most `count` bytes and keeps no pointer.
        let length = unsafe resolver_services(name, &text, Int32(text.count))
        guard length > 0 else { throw SystemError(call: "lookup", subject: name, code: UV_EAI_NONAME.rawValue) }

        let bytes = text.prefix(Int(length)).map { UInt8(bitPattern: $0) }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        let records = lines.compactMap(ServiceRecord.init)
        return records.sorted { ($0.priority, $0.target, $0.port) < ($1.priority, $1.target, $1.port) }
    }

    /// Parses a line from `resolver_services`: the priority, weight, port and target. We ignore the weight.
    private init?(_ line: Substring) {
        let words = line.split(separator: " ")
        guard words.count == 4, let priority = Int(words[0]), let port = UInt16(words[2]) else { return nil }
        self.priority = priority
        self.port = port
        target = String(words[3])
    }
}
