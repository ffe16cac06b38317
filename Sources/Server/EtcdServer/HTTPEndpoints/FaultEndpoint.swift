// FaultEndpoint.swift: the `/debug/faults` endpoint, which injects network and disk faults into this member.
//
//     GET     /debug/faults       lists the active faults
//     POST    /debug/faults       injects the fault that the body describes
//     PUT     /debug/faults/3     atomically replaces fault 3 with a new one
//     DELETE  /debug/faults       clears all faults
//     DELETE  /debug/faults/3     clears fault 3
//
// The body of a POST or PUT looks like one of these:
//
//     {"fault":"cut","peers":["m2"]}                          messages to and from m2 are lost
//     {"fault":"cut","peers":["m2"],"direction":"to"}         only those to m2; with "from", only those from m2
//     {"fault":"drop","percent":30}                           30% of all messages to and from other members are lost
//     {"fault":"delay","milliseconds":200,"peers":["m2"]}     messages to and from m2 take 200 ms longer
//     {"fault":"slow-disk","milliseconds":500}                each fsync takes 500 ms longer
//     {"fault":"hang-disk"}                                   no fsync completes
//     {"fault":"fail-disk"}                                   the next fsync fails, and this member stops
//     {"fault":"pause"}                                       this member does nothing, as if it were suspended
//
// `peers` lists other members by name or ID, and defaults to all of them. For a drop or a delay, that includes any that
// are added later. Network faults only affect Raft messages, so connections stay open and members can still query each
// other's versions.
//
// Without `--enable-fault-injection`, the endpoint returns 404. DebugAccess.swift decides who may use it.
//
// READ NEXT  TraceEndpoint.swift
// SHOWN BY  Tests/Processes/Cluster/test_fault_injection.py

internal import Bytes
internal import Faults
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import JSON
internal import Member
internal import Membership
internal import Trace

/// Serves `/debug/faults`. GET returns the active faults, POST and PUT the new one, and DELETE the ones it cleared. An
/// invalid request gets a plain-text explanation.
final class FaultEndpoint: HTTPService {
    private static let path = "/debug/faults"
    private static let maxBodyBytes = 64 * 1024
    /// The longest network or disk delay that one fault can add.
    private static let maxDelayMilliseconds = 60_000

    private unowned let server: EtcdServer
    private let faults: Faults

    init(_ faults: Faults, of server: EtcdServer) {
        self.faults = faults
        self.server = server
    }

    static func contains(_ path: ByteView) -> Bool {
        let text = path.lossyText
        return text == Self.path || text.hasPrefix(Self.path + "/")
    }

    func serve(_ exchange: HTTPExchange) {
        let number = exchange.path.lossyText.dropFirst(Self.path.count + 1)
        switch exchange.method.lossyText {
        case "GET" where number.isEmpty: respond(exchange, faults.active)
        case "POST" where number.isEmpty: receiveFault(from: exchange, replacing: nil)
        case "DELETE" where number.isEmpty: respond(exchange, endAll())
        case "DELETE" where !number.isEmpty, "PUT" where !number.isEmpty:
            guard let number = Int(number), let fault = faults.active[number] else {
                return rejectInactiveFault(exchange, number: String(number))
            }
            if exchange.method.equals("PUT") { return receiveFault(from: exchange, replacing: number) }
            end([number])
            respond(exchange, [number: fault])
        default:
            reject(
                exchange, 405, "use GET, POST or DELETE with \(Self.path), or PUT or DELETE with \(Self.path)/NUMBER")
        }
    }

    /// Waits for the request body and injects the fault it describes, in place of fault number `old` if that's set.
    private func receiveFault(from exchange: HTTPExchange, replacing old: Int?) {
        exchange.receiver = BodyCollector(upTo: Self.maxBodyBytes) { [unowned self] body in
            // Another client may have ended the fault while we were waiting for the body.
            if let old, faults.active[old] == nil { return rejectInactiveFault(exchange, number: String(old)) }

            do throws(InvalidFaultRequest) {
                let fault = try parseFault(body)
                respond(exchange, [begin(fault, replacing: old): fault])
            } catch { reject(exchange, 400, error.description) }
        }
    }

    private func rejectInactiveFault(_ exchange: HTTPExchange, number: String) {
        reject(exchange, 404, "there is no active fault \(number): GET \(Self.path) lists them")
    }

    private func reject(_ exchange: HTTPExchange, _ status: Int, _ text: String) {
        exchange.respond(status, text: text + "\n")
    }

    // MARK: Responses

    private func respond(_ exchange: HTTPExchange, _ faults: [Int: Fault]) {
        var json = JSONWriter()
        json.object { json in
            json.key("faults")
            json.array { json in
                for (number, fault) in faults.sorted(by: { $0.key < $1.key }) { write(fault, number, to: &json) }
            }
        }
        var text = json.finish()
        text.append(UInt8(ascii: "\n"))
        exchange.respond(200, [("content-type", "application/json")], body: text.view)
    }

    private func write(_ fault: Fault, _ number: Int, to json: inout JSONWriter) {
        json.object { json in
            json.key("id")
            json.number(number)
            json.key("fault")
            json.string(fault.kind.rawValue)
            if !fault.peers.isEmpty {
                json.key("peers")
                json.array { json in for peer in fault.peers { json.string(server.name(of: peer)) } }
            }
            if Self.fields(of: fault.kind).contains("direction") {
                json.key("direction")
                json.string(fault.direction.rawValue)
            }
            json.key("effect")
            json.string(effect(of: fault))
        }
    }

    // MARK: Requests

    private struct InvalidFaultRequest: Error, CustomStringConvertible {
        let description: String
        init(_ description: String) { self.description = description }
    }

    /// The JSON fields that a request may have besides `fault`. If the fault takes an amount, that field comes first.
    private static func fields(of kind: Fault.Kind) -> [String] {
        switch kind {
        case .cut: ["peers", "direction"]
        case .drop: ["percent", "peers", "direction"]
        case .delay: ["milliseconds", "peers", "direction"]
        case .slowDisk: ["milliseconds"]
        case .hangDisk, .failDisk, .pause: []
        }
    }

    /// Parses and validates the JSON description of a fault.
    private func parseFault(_ body: ByteSlice) throws(InvalidFaultRequest) -> Fault {
        guard let request = try? JSONValue(parsing: body.view), let members = request.members else {
            throw InvalidFaultRequest("the body is not a JSON object such as {\"fault\":\"cut\",\"peers\":[\"m2\"]}")
        }
        guard let kind = request["fault"]?.string.flatMap(Fault.Kind.init) else {
            throw InvalidFaultRequest("\"fault\" must be one of \(Self.list(Fault.Kind.allCases.map(\.rawValue)))")
        }

        // Reject unknown fields. Otherwise a misspelled "peers" would apply the fault to all members.
        let fields = Self.fields(of: kind)
        if let unknown = members.first(where: { $0.name != "fault" && !fields.contains($0.name) }) {
            let known = fields.isEmpty ? "it has none" : "use \(Self.list(fields))"
            throw InvalidFaultRequest("the fault \(kind.rawValue) has no field \"\(unknown.name)\": \(known)")
        }

        var fault = Fault(kind)
        if let unit = fields.first, unit == "percent" || unit == "milliseconds" {
            let limit = unit == "percent" ? 100 : Self.maxDelayMilliseconds
            guard let amount = request[unit]?.integer(Int.self), 1...limit ~= amount else {
                throw InvalidFaultRequest("the fault \(kind.rawValue) needs \"\(unit)\", a number from 1 to \(limit)")
            }
            fault.amount = amount
        }

        // Only network faults have peers and a direction.
        guard fields.contains("peers") else { return fault }
        if let direction = request["direction"] {
            guard let known = direction.string.flatMap(Fault.Direction.init) else {
                throw InvalidFaultRequest(
                    "\"direction\" must be one of \(Self.list(Fault.Direction.allCases.map(\.rawValue)))")
            }
            fault.direction = known
        }
        if let peers = request["peers"] {
            fault.peers = try parsePeers(peers)
        } else if kind == .cut {
            // The trace names each link that's cut, so a cut needs a fixed list.
            fault.peers = others.map(\.id)
        } else {
            fault.coversAllPeers = true
        }
        return fault
    }

    private var others: [ClusterPeer] { server.member.membership.peers.filter { $0.id != server.member.id } }

    /// Resolves a list of member names or IDs.
    private func parsePeers(_ value: JSONValue) throws(InvalidFaultRequest) -> [MemberID] {
        let names = value.elements?.compactMap(\.string) ?? []
        guard !names.isEmpty, names.count == value.elements?.count else {
            throw InvalidFaultRequest("\"peers\" must be a list of names or IDs, such as [\"m2\",\"m3\"]")
        }
        var peers: [MemberID] = []
        for name in names {
            guard let peer = others.first(where: { $0.name.exact == name.exact || "\($0.id)" == name }) else {
                let names = Self.list(others.map { server.name(of: $0.id) })
                let known = others.isEmpty ? "it has no others" : "use \(names)"
                throw InvalidFaultRequest("\"\(name)\" is not another member of this cluster: \(known)")
            }
            peers.append(peer.id)
        }
        return peers
    }

    private static func list(_ words: [String]) -> String { words.joined(separator: ", ") }

    // MARK: Injecting and clearing faults

    /// Whether a fault prevents this member from doing anything.
    ///
    /// A pause stops the member, but not the event loop: the member receives input, but none of its effects are
    /// executed, and Raft's clock stops. Requests can still time out. This endpoint keeps responding, or there would be
    /// no way to end the pause.
    var isPaused: Bool { faults.isPaused }

    /// Injects a fault, optionally in place of the one numbered `old`, and returns its number.
    private func begin(_ fault: Fault, replacing old: Int?) -> Int {
        let number = old ?? faults.begin(fault)
        var reported: Set<FaultInjected> = []
        if let old, let replaced = faults.replace(old, with: fault) { reported = report(ended: [replaced]) }

        // Some events describe the combined state of all faults, so the one for the replaced fault may already cover
        // the new one.
        server.log.warn("a client has injected a fault") { $0.text("effect", effect(of: fault)) }
        let event = event(fault, hasBegun: true)
        if !reported.contains(event) { server.member.trace.emit(event) }
        return number
    }

    /// Clears all these faults before reporting any. If two cuts were cleared and reported one at a time, the trace
    /// would show the remaining cut as a new one.
    private func end(_ numbers: [Int]) {
        let ended = numbers.compactMap { faults.end($0) }
        _ = report(ended: ended)
    }

    /// Logs and traces faults that have been cleared. Returns the trace events it emitted.
    private func report(ended: [Fault]) -> Set<FaultInjected> {
        var reported: Set<FaultInjected> = []
        for fault in ended {
            server.log.info("an injected fault has ended") { $0.text("effect", effect(of: fault)) }
            let event = event(fault, hasBegun: false)
            if reported.insert(event).inserted { server.member.trace.emit(event) }
        }

        // If a pause has ended, this makes the server execute the effects that piled up during it.
        if !ended.isEmpty { server.prepareForInput() }
        return reported
    }

    /// Clears all faults and returns them.
    private func endAll() -> [Int: Fault] {
        let active = faults.active
        end(active.keys.sorted())
        return active
    }

    /// Clears pauses and disk faults, which could block a shutdown. Network faults stay, as a real partition would.
    func prepareForShutdown() {
        let networkKinds: [Fault.Kind] = [.cut, .drop, .delay]
        let localFaults = faults.active.filter { !networkKinds.contains($0.value.kind) }
        end(localFaults.keys.sorted())
    }

    /// Describes a fault for responses, the server's logs and the trace.
    private func effect(of fault: Fault) -> String {
        let direction =
            switch fault.direction {
            case .to: "to"
            case .from: "from"
            case .both: "to and from"
            }
        let peers = fault.coversAllPeers ? "all other members" : Self.list(fault.peers.map(server.name))
        let messages = "messages \(direction) \(peers)"
        return switch fault.kind {
        case .cut: "\(messages) are lost"
        case .drop: "\(fault.amount)% of \(messages) are lost"
        case .delay: FaultDetail.delay(messages: messages, milliseconds: fault.amount).text
        case .slowDisk: "each fsync takes \(fault.amount) ms longer"
        case .hangDisk: "no fsync completes"
        case .failDisk: "the next fsync fails, and this member stops"
        case .pause: "this member does nothing"
        }
    }

    /// The total delay, in milliseconds, of the faults that affect all of this member's links in both directions.
    private var commonDelay: Int {
        var milliseconds = 0
        for fault in faults.active.values where fault.kind == .delay && fault.direction == .both {
            let coversAllLinks = fault.coversAllPeers || others.map(\.id).allSatisfy(fault.peers.contains)
            if coversAllLinks { milliseconds += fault.amount }
        }
        return milliseconds
    }

    /// Returns the trace event for a fault that has just been injected or cleared.
    private func event(_ fault: Fault, hasBegun: Bool) -> FaultInjected {
        switch fault.kind {
        case .cut where fault.direction != .from:
            // The trace lists the peers we can't send to. A cut of only incoming messages doesn't change that list, so
            // it's reported by the next case.
            let unreachable = faults.unreachable
            return FaultInjected(unreachable.isEmpty ? .linksHealed : .linksCut, unreachable: unreachable)
        case .cut, .drop, .delay:
            return FaultInjected(
                fault: hasBegun ? .messagesDisturbed : .messagesNormal, what: effect(of: fault), delay: commonDelay)
        case .pause: return FaultInjected(faults.isPaused ? .pause : .resume)
        case .failDisk where hasBegun: return FaultInjected(.diskFails)
        case .slowDisk, .hangDisk, .failDisk: return diskState
        }
    }

    /// The combined effect of the active disk faults. When one of them ends, another may remain.
    private var diskState: FaultInjected {
        let active = faults.active.values
        if active.contains(where: { $0.kind == .hangDisk }) { return FaultInjected(.diskHangs) }
        let delay = active.filter { $0.kind == .slowDisk }.reduce(0) { $0 + $1.amount }
        return FaultInjected(delay > 0 ? .diskSlow : .diskNormal, syncTime: delay)
    }
}
