// ClientCommands.swift: sends the requests of the prompt, and waits for their responses as etcdctl does.
//
// The client can reach every member that runs, also one that is cut off from the others.
//
// READ NEXT  AutomaticRequests.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import Prompts
import Protobuf
import Raft
import Simulation
import Watch

extension Sandbox {
    func request(_ command: PromptCommand) throws(PromptError) {
        let named = members(in: command.endpoints ?? [])
        let id = named.first { cluster.member($0).isUp } ?? named.first ?? usualEndpoint
        if command.name == "watch" { return try watch(command, at: id) }
        if ["member", "snapshot"].contains(command.name) { inventoryRecorder.isEnabled = true }
        let call =
            switch command.name {
            case "member": try memberCall(command, at: id)
            case "snapshot": try snapshotSaveCall(to: command.words[1])
            default: try EtcdctlCall(command, lastLease: lastLease)
            }
        // The simulator cannot forward this call.
        send(call, to: call.method == .leaseTimeToLive ? try member(inRole: "leader") : id)
    }

    private var usualEndpoint: MemberID {
        cluster.leader ?? currentMembers.first { cluster.member($0).isRunning } ?? currentMembers.first
            ?? cluster.ids[0]
    }

    /// Sends a `put` or a `get` for `load` or `data`. `done` receives its output, or nil after an error.
    func sendAutomatic(_ parts: [String], done: @escaping (String?) -> Void) {
        guard let call = try? EtcdctlCall(grammar.parse(parts), lastLease: .none) else {
            preconditionFailure("a wrong request")
        }
        lines.append(Line(text: parts.joined(separator: " "), time: cluster.now, isAutomatic: true))
        send(call, to: usualEndpoint) { done($0.isError ? nil : $0.text) }
    }

    func send(_ call: EtcdctlCall, to id: MemberID, done: @escaping (CommandOutput) -> Void = { _ in }) {
        let line = lines.count - 1
        lines[line].member = id
        lines[line].label = call.label
        let end: (ExternalClientReply) -> Void = { [unowned self] reply in
            guard lines[line].outputs.isEmpty else { return }
            receive(reply, to: call, for: line)
            done(lines[line].outputs[0])
        }
        cluster.schedule(after: Self.latency) { [unowned self] in
            let request = cluster.call(call.method, call.request, at: id) { [unowned self] reply in
                cluster.schedule(after: Self.latency) { end(reply) }
            }
            requests[request.rawValue] = line
        }
        guard setup.style != .manual || lines[line].isAutomatic else { return }
        cluster.schedule(after: Self.commandTimeout) { end(.error(Self.timeoutMessage)) }
    }

    private func receive(_ reply: ExternalClientReply, to call: EtcdctlCall, for line: Int) {
        switch reply {
        case .error(let why):
            let rule = why == APIError.unhealthy.text ? "\n" + Self.healthRule : ""
            printError(why + rule, as: why == Self.timeoutMessage ? .timeout : .error, for: line)
        case .response(let bytes):
            notePromise(for: line)
            defer { recordInventory() }
            lastLease = call.grantedLease(in: bytes) ?? lastLease
            do {
                print(
                    try call.formatResponse(bytes), as: call.outputKind(for: bytes),
                    detail: try call.leaseStatus?(bytes),
                    for: line)
            } catch {
                printError("\(error)", for: line)
            }
        }
    }

    /// Tells the referee which entry a confirmed request has become. A read makes no entry.
    private func notePromise(for line: Int) {
        guard !lines[line].label.isEmpty, let position = entries.first(where: { $0.line == line })?.position else {
            return
        }
        lostWriteDetector.recordAcknowledged(position, label: lines[line].label)
    }

    /// A watch ends with its member. Unlike etcdctl, this client does not connect again.
    private func watch(_ command: PromptCommand, at id: MemberID) throws(PromptError) {
        if command.words == ["stop"] {
            for watch in watches { cluster.endWatch(watch.stream, at: watch.member) }
            print("All watches have stopped.")
            return watches.removeAll()
        }
        guard watches.count < 4 else { throw PromptError("the limit is four watches; cancel them with `watch stop`") }
        let create = WatchCreateRequest(
            key: command.keys.key, rangeEnd: command.keys.end, startRevision: command.revision)
        let line = lines.count - 1
        lines[line].member = id
        cluster.schedule(after: Self.latency) { [unowned self] in
            let request = WatchRequest(requestUnion: .createRequest(create)).encoded()
            let stream = cluster.watch(request, at: id) { [unowned self] bytes in
                cluster.schedule(after: Self.latency) { [unowned self] in receive(events: bytes, for: line) }
            }
            watches.append((stream, id))
        }
    }

    private func receive(events bytes: ByteSlice, for line: Int) {
        guard let response = try? WatchResponse(decoding: bytes) else { return }
        if response.canceled {
            let isCompacted = response.compactRevision > .zero
            let why = isCompacted ? APIError.compacted.text : response.cancelReason
            print(
                "watch was canceled (\(why))", as: isCompacted ? .watchCompacted : .error, detail: "canceled: \(why)",
                for: line)
        }
        if let first = response.events.first {
            print(response.formatted, as: first.type == .put ? .putEvent : .text, for: line)
        }
    }
}

extension EtcdctlCall {
    fileprivate func outputKind(for response: ByteSlice) -> CommandOutput.Kind {
        switch method {
        case .compact: .compacted
        case .memberAdd: .memberAdded
        case .memberPromote: .memberPromoted
        case .memberRemove: .memberRemoved
        case .snapshot: Backup(response) == nil ? .text : .snapshotSaved
        default: leaseStatus == nil ? .text : .lease
        }
    }

    /// A simulated member has no gRPC server to route its requests.
    fileprivate var method: Member.Method {
        let methods: [String: Member.Method] = [
            PutRequest.path: .put, RangeRequest.path: .range, DeleteRangeRequest.path: .deleteRange,
            TxnRequest.path: .txn,
            CompactionRequest.path: .compact, DefragmentRequest.path: .defragment, StatusRequest.path: .status,
            LeaseGrantRequest.path: .leaseGrant, LeaseRevokeRequest.path: .leaseRevoke,
            LeaseLeasesRequest.path: .leaseLeases,
            LeaseTimeToLiveRequest.path: .leaseTimeToLive, Self.keepAlivePath: .leaseKeepAlive,
            Self.snapshotPath: .snapshot,
            MemberListRequest.path: .memberList, MemberAddRequest.path: .memberAdd,
            MemberRemoveRequest.path: .memberRemove,
            MemberPromoteRequest.path: .memberPromote,
        ]
        return methods[path]!
    }
}
