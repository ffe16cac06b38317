// ClientCommands.swift: the sandbox's simulated etcdctl, which sends requests and prints their responses.
//
// Nothing here blocks. Sending a request schedules events on the simulator's clock, and the result is printed under the
// command's line whenever it arrives:
//
//     send --latency--> the member handles the request --latency--> receive
//       '---------------------- or the timeout ---------------------^
//
// Network faults only affect traffic between members. The client can still reach an isolated member, so the user can
// see how that member responds.
//
// READ NEXT  AutomaticRequests.swift

import Bytes
import Commands
import EtcdAPI
import Identifiers
import Member
import Membership
import Protobuf
import Raft
import Simulator
import Watch

extension Sandbox {
    /// The default of etcdctl's `--command-timeout`, in milliseconds.
    static let commandTimeout = 5000
    private static let maxWatches = 4

    /// Executes a command that makes a client request, such as `put`, `watch` or `member list`.
    func sendRequest(_ command: PromptCommand) throws(PromptError) {
        let id = endpoint(for: command)
        if command.name == "watch" { return try watch(command, at: id) }
        if ["member", "snapshot"].contains(command.name) { inventoryRecorder.isEnabled = true }

        let call =
            switch command.name {
            case "member": try memberCall(command, at: id)
            case "snapshot": try snapshotSaveCall(to: command.words[1])
            default: try EtcdctlCall(command, lastLease: lastLease)
            }

        // Only the leader knows a lease's remaining time. A real member would forward this call, but ours can't.
        let destination = call.method == .leaseTimeToLive ? try member(inRole: "leader") : id
        send(call, to: destination)
    }

    /// Chooses one of the command's `--endpoints`, preferring a member that's up.
    private func endpoint(for command: PromptCommand) -> MemberID {
        let endpoints = members(in: command.endpoints ?? [])
        guard let first = endpoints.first else { return defaultEndpoint }
        return endpoints.first { cluster.member($0).isUp } ?? first
    }

    /// The member that's most likely to respond.
    private var defaultEndpoint: MemberID {
        if let leader = cluster.leader { return leader }
        if let running = currentMembers.first(where: { cluster.member($0).isRunning }) { return running }
        return currentMembers.first ?? cluster.ids[0]
    }

    /// Sends a `put` or `get` on behalf of `load` or `data`. `completion` receives its output, or nil if it failed.
    func sendAutomatic(_ words: [String], completion: @escaping (String?) -> Void) {
        guard let call = try? EtcdctlCall(grammar.parse(words), lastLease: .none) else {
            preconditionFailure("a wrong request")
        }
        lines.append(Line(text: words.joined(separator: " "), time: cluster.now, isAutomatic: true))
        send(call, to: defaultEndpoint) { completion($0.isError ? nil : $0.text) }
    }

    /// Sends a call for the newest line. Prints the response, error or timeout, then passes it to `completion`.
    func send(_ call: EtcdctlCall, to id: MemberID, completion: @escaping (CommandOutput) -> Void = { _ in }) {
        let line = lastLineIndex
        lines[line].member = id
        lines[line].label = call.label

        // The reply races against the timeout, and whichever comes second is ignored.
        let finish: (ExternalClientReply) -> Void = { [unowned self] reply in
            guard lines[line].outputs.isEmpty else { return }
            receive(reply, to: call, for: line)
            completion(lines[line].outputs[0])
        }
        cluster.schedule(after: Self.latency) { [unowned self] in
            let request = cluster.call(call.method, call.request, at: id) { [unowned self] reply in
                cluster.schedule(after: Self.latency) { finish(reply) }
            }
            lineByRequestID[request.rawValue] = line
        }

        // In the manual style, the user sets the pace of elections, so their own requests never time out.
        guard setup.style != .manual || lines[line].isAutomatic else { return }
        wait(upTo: Self.commandTimeout, for: line) { finish(.error(APIError.contextDeadline.text)) }
    }

    private func receive(_ reply: ExternalClientReply, to call: EtcdctlCall, for line: Int) {
        switch reply {
        case .error(let reason):
            let hint = reason == APIError.unhealthy.text ? "\n" + Self.unhealthyHint : ""
            printError(reason + hint, as: reason == APIError.contextDeadline.text ? .timeout : .error, for: line)
        case .response(let bytes):
            recordAcknowledgedWrite(for: line)
            defer { recordInventory() }
            lastLease = call.grantedLease(in: bytes) ?? lastLease
            do {
                let text = try call.formatResponse(bytes)
                print(text, as: call.outputKind(for: bytes), detail: try call.leaseStatus?(bytes), for: line)
            } catch {
                printError("\(error)", for: line)
            }
        }
    }

    /// Has the lost-write detector track a successful request's log entry. Reads have no label and are skipped.
    private func recordAcknowledgedWrite(for line: Int) {
        let label = lines[line].label
        guard !label.isEmpty, let entry = requestEntries.first(where: { $0.line == line }) else { return }
        lostWriteDetector.recordAcknowledged(entry.position, label: label)
    }

    /// Starts a watch, or cancels all of them for `watch stop`. Unlike etcdctl, we don't reconnect if the member stops.
    private func watch(_ command: PromptCommand, at id: MemberID) throws(PromptError) {
        if command.words == ["stop"] {
            for watch in watches { cluster.endWatch(watch.stream, at: watch.member) }
            print("All watches have stopped.")
            watches.removeAll()
            return
        }
        guard watches.count < Self.maxWatches else {
            throw PromptError("the limit is four watches; cancel them with `watch stop`")
        }

        let create = WatchCreateRequest(
            key: command.keys.key, rangeEnd: command.keys.end, startRevision: command.revision)
        let line = lastLineIndex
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
            let reason = isCompacted ? APIError.compacted.text : response.cancelReason
            print(
                "watch was canceled (\(reason))", as: isCompacted ? .watchCompacted : .error,
                detail: "canceled: \(reason)",
                for: line)
        }
        if let first = response.events.first {
            print(response.formatted, as: first.type == .put ? .putEvent : .text, for: line)
        }
    }
}

extension EtcdctlCall {
    /// Classifies a successful response, so that the page doesn't have to interpret its text.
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

    /// The method that this call's gRPC path refers to. A simulated member has no gRPC server to do this routing.
    fileprivate var method: Member.Method {
        let methods: [String: Member.Method] = [
            PutRequest.path: .put,
            RangeRequest.path: .range,
            DeleteRangeRequest.path: .deleteRange,
            TxnRequest.path: .txn,
            CompactionRequest.path: .compact,
            DefragmentRequest.path: .defragment,
            StatusRequest.path: .status,
            LeaseGrantRequest.path: .leaseGrant,
            LeaseRevokeRequest.path: .leaseRevoke,
            LeaseLeasesRequest.path: .leaseLeases,
            LeaseTimeToLiveRequest.path: .leaseTimeToLive,
            Self.keepAlivePath: .leaseKeepAlive,
            Self.snapshotPath: .snapshot,
            MemberListRequest.path: .memberList,
            MemberAddRequest.path: .memberAdd,
            MemberRemoveRequest.path: .memberRemove,
            MemberPromoteRequest.path: .memberPromote,
        ]
        return methods[path]!
    }
}
