// FaultRequests.swift: the client for a member's fault injection API.
//
// A server started with `--enable-fault-injection` simulates network and disk failures on request. The commands in
// FaultCommands.swift are built from these HTTP calls to its client port:
//
//     GET    /debug/faults       lists the active faults
//     POST   /debug/faults       injects one, such as {"fault":"delay","milliseconds":200}
//     PUT    /debug/faults/ID    replaces one
//     DELETE /debug/faults/ID    ends one, or all of them if there's no ID
//
// READ NEXT  LoadGenerator.swift

import Bytes
import EtcdCaller
import EventLoop
import HTTP
import JSON
import TLS

/// A fault that a member is currently simulating.
struct ActiveFault {
    enum Kind: String {
        case cut, delay, pause
        case slowDisk = "slow-disk"
        case hangDisk = "hang-disk"
    }

    let id: Int
    /// Nil for a kind that the playground has no command for.
    let kind: Kind?
    /// For a cut, the names of the blocked members.
    let peers: [String]
    /// The server's description of the fault, for display.
    let effect: String

    fileprivate init(_ json: JSONValue) {
        id = json["id"]?.integer(Int.self) ?? 0
        kind = Kind(rawValue: json["fault"]?.string ?? "")
        peers = json["peers"]?.elements?.compactMap(\.string) ?? []
        effect = json["effect"]?.string ?? ""
    }
}

extension Session {
    private static let faultRequestTimeout: Nanoseconds = .seconds(1)

    func activeFaults(of member: MemberProcess) throws(PlaygroundError) -> [ActiveFault] {
        let response = try sendFaultRequest("GET", to: member)
        let faults = response["faults"]?.elements ?? []
        return faults.map(ActiveFault.init)
    }

    func activeFaults(_ kinds: [ActiveFault.Kind], of member: MemberProcess) throws(PlaygroundError) -> [ActiveFault] {
        try activeFaults(of: member).filter { fault in kinds.contains { $0 == fault.kind } }
    }

    /// Makes `member` block its traffic to and from `peers`.
    func injectCut(from peers: [String], at member: MemberProcess) throws(PlaygroundError) {
        // Swift prints an array of simple names as valid JSON.
        try sendFaultRequest("POST", body: #"{"fault":"cut","peers":\#(peers)}"#, to: member)
    }

    /// Injects a fault. If `oldFault` is given, the new one takes its place in a single step.
    func injectFault(
        _ kind: ActiveFault.Kind, milliseconds: String?, replacing oldFault: ActiveFault?, at member: MemberProcess
    ) throws(PlaygroundError) {
        var fields = #""fault":"\#(kind.rawValue)""#
        if let milliseconds { fields += #","milliseconds":\#(milliseconds)"# }
        try sendFaultRequest(oldFault == nil ? "POST" : "PUT", faultID: oldFault?.id, body: "{\(fields)}", to: member)
    }

    func endFaults(_ faults: [ActiveFault], at member: MemberProcess) throws(PlaygroundError) {
        for fault in faults { try sendFaultRequest("DELETE", faultID: fault.id, to: member) }
    }

    func endAllFaults(at member: MemberProcess) throws(PlaygroundError) {
        try sendFaultRequest("DELETE", to: member)
    }

    /// Sends one request over a new connection and returns the parsed response.
    @discardableResult
    private func sendFaultRequest(_ method: String, faultID: Int? = nil, body: String? = nil, to member: MemberProcess)
        throws(PlaygroundError) -> JSONValue
    {
        guard let endpoint = Endpoint("127.0.0.1:\(member.clientPort)") else { throw PlaygroundError("invalid port") }
        var tls: TLSContext?
        if cluster.hasTLS { tls = try? TLSContext(.client, files: cluster.clientSettings.tls) }
        let httpClient = HTTPClient(to: endpoint, tls: tls, on: client.loop)
        defer { httpClient.close() }

        var path = "/debug/faults"
        if let faultID { path += "/\(faultID)" }
        let reply: HTTPReply = try waitForResult { done in
            let body = body.map { ByteSlice(utf8: $0) }
            httpClient.fetch(method, path, body: body, timeout: Self.faultRequestTimeout, done: done)
        }

        guard case .reply(let status, _, let text) = reply else {
            throw PlaygroundError("\(member.name) does not respond")
        }
        guard status == 200, let json = try? JSONValue(parsing: text.view) else {
            throw PlaygroundError("\(member.name): \(text.lossyText.withoutTrailingNewline)")
        }
        return json
    }
}

extension String {
    var withoutTrailingNewline: String { hasSuffix("\n") ? String(dropLast()) : self }
}
