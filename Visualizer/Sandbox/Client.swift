// Client.swift: sends the requests of the prompt, and waits for their responses as etcdctl does.
//
// The client can reach every member that runs, also one that is cut off from the others.
//
// READ NEXT  EtcdctlCalls.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import Raft
import Simulation
import Watch

extension Sandbox {
    /// The default of etcdctl's `--command-timeout`, in milliseconds.
    private static let patience = 5000

    /// Returns false if the command is not one of etcdctl.
    func request(_ command: String, _ words: inout Words) throws(Mistake) -> Bool {
        guard ["put", "get", "del", "txn", "compact", "lease", "watch"].contains(command) else { return false }
        var id = cluster.leader ?? present.first { cluster.member($0).isRunning } ?? cluster.ids[0]
        if let name = words.value("--endpoints") { id = try member(named: name) }
        guard command != "watch" else {
            try watch(&words, at: id)
            return true
        }
        let call = try Call(command, &words, lastLease: lastLease)
        // The simulator cannot forward this call.
        if call.method == .leaseTimeToLive { id = try member(named: "leader") }
        send(call, to: id)
        return true
    }

    private func send(_ call: Call, to id: MemberID) {
        let line = lines.count - 1
        (lines[line].member, lines[line].label) = (id, call.label)
        cluster.plan(after: Self.latency) { [unowned self] in
            lines[line].request = cluster.call(call.method, call.request, at: id) { [unowned self] reply in
                cluster.plan(after: Self.latency) { [unowned self] in receive(reply, to: call, for: line) }
            }
        }
        guard setup.style != .manual else { return }
        cluster.plan(after: Self.patience) { [unowned self] in
            receive(.error("context deadline exceeded"), to: call, for: line)
        }
    }

    private func receive(_ reply: VisitorReply, to call: Call, for line: Int) {
        guard lines[line].outputs.isEmpty else { return }
        switch reply {
        case .error(let why): print("Error: \(why)", isError: true, for: line)
        case .response(let bytes):
            notePromise(for: line)
            if call.method == .leaseGrant, let granted = try? LeaseGrantResponse(decoding: bytes) {
                lastLease = granted.id
            }
            do { print(try call.printout(bytes), for: line) } catch {
                print("Error: \(error)", isError: true, for: line)
            }
        }
    }

    /// Tells the referee which entry a confirmed request has become. A read has none.
    private func notePromise(for line: Int) {
        guard let place = entries.first(where: { $0.line == line })?.place else { return }
        referee.promise(place, label: lines[line].label)
    }

    /// A watch ends with its member. Unlike etcdctl, this client does not connect again.
    private func watch(_ words: inout Words, at id: MemberID) throws(Mistake) {
        if words.rest == ["stop"] {
            for watch in watches { cluster.endWatch(watch.stream, at: watch.member) }
            return watches.removeAll()
        }
        let start = Revision(rawValue: try words.number("--rev"))
        let (key, end) = try words.range()
        guard watches.count < 4 else { throw Mistake("there are four watches already; `watch stop` ends them") }
        let create = WatchCreateRequest(key: key, rangeEnd: end, startRevision: start)
        let line = lines.count - 1
        lines[line].member = id
        cluster.plan(after: Self.latency) { [unowned self] in
            let request = WatchRequest(requestUnion: .createRequest(create)).encoded()
            let stream = cluster.watch(request, at: id) { [unowned self] bytes in
                cluster.plan(after: Self.latency) { [unowned self] in receive(events: bytes, for: line) }
            }
            watches.append((stream, id))
        }
    }

    private func receive(events bytes: ByteSlice, for line: Int) {
        guard let response = try? WatchResponse(decoding: bytes) else { return }
        if response.canceled {
            let why = response.compactRevision > .zero ? APIError.compacted.text : response.cancelReason
            print("watch was canceled (\(why))", isError: true, for: line)
        }
        let events = response.events.flatMap { [$0.type == .put ? "PUT" : "DELETE"] + ($0.kv?.lines ?? []) }
        if !events.isEmpty { print(events.joined(separator: "\n"), for: line) }
    }
}
