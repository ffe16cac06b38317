// KeyCommands.swift: put, get, del and compaction.
//
// Each command turns its arguments into a request to the KV service and prints the response. For put, get and del,
// building the request is a separate function, since transactions accept the same commands (TxnCommand.swift).
//
// READ NEXT  TxnCommand.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import GoText
internal import Identifiers
internal import Protobuf

let keyCommands = [putCommand, getCommand, deleteCommand, compactionCommand]

let putCommand = Command(
    "put", taking: "<key> [value]", "Puts the given key into the store",
    flags: [
        Flag("lease", .text, initial: "0", "lease ID (in hexadecimal) to attach to the key"),
        Flag("prev-kv", "return the previous key-value pair before modification"),
        Flag("ignore-value", "updates the key using its current value"),
        Flag("ignore-lease", "updates the key using its current lease"),
    ], example: "etcdctl put color blue",
    details: """
        Without a value, the command reads it from standard input: cat file | etcdctl put key
        If the value begins with '-', write '--' before it: etcdctl put key -- -5
        """
) { (invocation) throws(CommandFailure) in
    let request = try putRequest(invocation)
    let reply = try Connection(invocation).call(request)
    invocation.show(reply, reply.header) {
        $0.fields(of: reply)
    } simple: {
        KeyStyle(invocation).write(reply, to: &$0)
    }
}

/// Builds the request for `put`. Without a value argument or --ignore-value, it reads the value from standard input.
func putRequest(_ invocation: Invocation) throws(CommandFailure) -> PutRequest {
    let usage = "put command needs 1 argument and input from stdin or 2 arguments"
    // Reject extra arguments. The original etcdctl ignores them, and stores only the first word of an unquoted value.
    guard (1...2).contains(invocation.arguments.count) else {
        let advice = "Put quotes around a value that contains spaces: etcdctl put key 'two words'"
        throw CommandFailure(usage, .arguments, hint: invocation.arguments.isEmpty ? nil : advice)
    }
    var request = PutRequest(
        key: invocation.bytes(0), lease: try lease(invocation["lease"], "bad lease ID"),
        prevKV: invocation.isOn("prev-kv"),
        ignoreValue: invocation.isOn("ignore-value"), ignoreLease: invocation.isOn("ignore-lease"))
    let hasValue = invocation.arguments.count > 1
    if request.ignoreValue {
        guard !hasValue else {
            throw CommandFailure("put command needs only 1 argument when 'ignore-value' is set", .arguments)
        }
    } else if hasValue {
        request.value = invocation.bytes(1)
    } else {
        if Keyboard.isTerminal {
            StandardStream.error.write("Type the value. Ctrl-D at the beginning of a line ends it.\n")
        }
        request.value = StandardInput.all()
        guard !request.value.isEmpty else { throw CommandFailure(usage, .arguments) }
    }
    return request
}

/// Parses a hexadecimal lease ID. `problem` starts the error message.
func lease(_ text: String, _ problem: String) throws(CommandFailure) -> LeaseID {
    do throws(GoNumberError) { return LeaseID(rawValue: try GoValues.number(text, radix: 16)) } catch {
        throw CommandFailure("\(problem) (\(error)), expecting ID in Hex", .arguments)
    }
}

// MARK: - get

let getCommand = Command(
    "get", taking: "<key> [range_end]", "Gets the key or a range of keys",
    flags: rangeFlags("get") + [
        Flag("limit", .integer, "maximum number of results"), Flag("rev", .integer, "specify the kv revision"),
        Flag("keys-only", "get only the keys"), Flag("count-only", "get only the count"),
        Flag("print-value-only", "only write values when using the \"simple\" output format"),
        consistencyFlag, Flag("stream", "receive the keys in several messages, which needs etcd 3.7"),
        Flag("order", .text, "order of results; ASCEND or DESCEND (ASCEND by default)"),
        Flag("sort-by", .text, "sort target; CREATE, KEY, MODIFY, VALUE, or VERSION"),
        Flag("min-create-rev", .integer, "minimum revision at which a key was created"),
        Flag("max-create-rev", .integer, "maximum revision at which a key was created"),
        Flag("min-mod-rev", .integer, "minimum revision at which a key was modified"),
        Flag("max-mod-rev", .integer, "maximum revision at which a key was modified"),
    ], formats: OutputFormat.etcdFormats + [.yaml], example: "etcdctl get color",
    details: """
        With range_end, it gets all keys from <key> up to range_end, but not range_end itself.
        With -w yaml, it prints Kubernetes objects as kubectl does.
        """
) { (invocation) throws(CommandFailure) in
    let request = try rangeRequest(invocation)
    guard !request.countOnly || invocation.format == .fields else {
        throw CommandFailure("--count-only is only for `--write-out=fields`", .arguments)
    }
    var style = KeyStyle(invocation)
    style.hidesKeys = invocation.isOn("print-value-only")
    guard !style.hidesKeys || invocation.format == .simple else {
        throw CommandFailure("print-value-only is only for `--write-out=simple`", .arguments)
    }
    if invocation.format == .table { invocation.warnThatGoRejects("-w table for `get`", instead: "Use -w fields") }
    let connection = try Connection(invocation)
    let reply = invocation.isOn("stream") ? try connection.stream(request) : try connection.call(request)
    invocation.show(reply, reply.header) {
        $0.fields(of: reply)
    } simple: {
        if invocation.format == .table {
            style.writeTable(reply.kvs, hasValues: !request.keysOnly, to: &$0)
        } else if invocation.format == .yaml {
            OutputBuffer.writeYAML(of: reply.kvs, isRange: !request.rangeEnd.isEmpty, hasValues: !request.keysOnly)
        } else {
            style.write(reply, to: &$0)
        }
    }
}

extension Connection {
    /// Reads a range with KV/RangeStream, and joins the chunks. Only the last one has a header and a count.
    fileprivate func stream(_ request: RangeRequest) throws(CommandFailure) -> RangeResponse {
        var messages: [ByteSlice] = []
        let status: GRPCStatus = client.wait { done in
            let timeoutTimer = Deadline { done(GRPCStatus(.deadlineExceeded, APIError.contextDeadline.text)) }
            client.loop.deadlines.arm(timeoutTimer, after: client.settings.requestTimeout)
            client.stream("/etcdserverpb.KV/RangeStream", request) {
                messages.append(ByteSlice(copying: $0))
            } ended: {
                done($0)
            }
        }
        guard status.code == .ok else { throw CommandFailure(status) }
        let chunks = try attempt { try messages.compactMap { try RangeStreamResponse(decoding: $0).rangeResponse } }
        var combined = chunks.last ?? RangeResponse()
        combined.kvs = chunks.flatMap(\.kvs)
        return combined
    }
}

let consistencyFlag = Flag("consistency", .text, initial: "l", "linearizable(l) or serializable(s)")

/// Whether --consistency asks for a serializable read, which needs no quorum but may return stale data.
func isSerializable(_ invocation: Invocation) throws(CommandFailure) -> Bool {
    guard ["l", "s"].contains(invocation["consistency"]) else {
        throw CommandFailure("unknown consistency flag \(GoText.quoted(invocation["consistency"]))", .unsupported)
    }
    return invocation["consistency"] == "s"
}

/// The --prefix and --from-key flags. `verb` starts their help texts.
func rangeFlags(_ verb: String) -> [Flag] {
    [
        Flag("prefix", "\(verb) keys with matching prefix"),
        Flag("from-key", "\(verb) keys that are greater than or equal to the given key using byte compare"),
    ]
}

/// The range of keys that the arguments and the flags describe.
func range(_ invocation: Invocation) throws(CommandFailure) -> (key: ByteSlice, end: ByteSlice) {
    let name = invocation.command?.name ?? ""
    guard !invocation.arguments.isEmpty else {
        throw CommandFailure(
            "\(name) command needs one argument as key and an optional argument as range_end", .arguments,
            hint: name == "get" ? "Example: etcdctl get color\nAll keys: etcdctl get '' --prefix --keys-only" : nil)
    }
    let isPrefix = invocation.isOn("prefix")
    let isFromKey = invocation.isOn("from-key")
    guard !isPrefix || !isFromKey else {
        throw CommandFailure("`--prefix` and `--from-key` cannot be set at the same time, choose one", .arguments)
    }
    guard isPrefix || isFromKey else {
        return (invocation.bytes(0), invocation.arguments.count > 1 ? invocation.bytes(1) : ByteSlice())
    }
    guard invocation.arguments.count == 1 else {
        throw CommandFailure(
            "too many arguments, only accept one argument when `--prefix` or `--from-key` is set", .arguments)
    }
    return isPrefix ? prefixRange(invocation.bytes(0)) : openEndedRange(from: invocation.bytes(0))
}

/// The range of all keys from `key` on. A single zero byte is the smallest key, and as an end it means no upper bound.
func openEndedRange(from key: ByteSlice) -> (key: ByteSlice, end: ByteSlice) {
    (key.isEmpty ? [0] : key, [0])
}

/// Builds the request for `get`, rejecting invalid or contradictory flags.
func rangeRequest(_ invocation: Invocation) throws(CommandFailure) -> RangeRequest {
    let (key, end) = try range(invocation)
    var request = RangeRequest(
        key: key, rangeEnd: end, limit: invocation.integer("limit"), revision: revision("rev", invocation),
        keysOnly: invocation.isOn("keys-only"), countOnly: invocation.isOn("count-only"),
        minModRevision: revision("min-mod-rev", invocation), maxModRevision: revision("max-mod-rev", invocation),
        minCreateRevision: revision("min-create-rev", invocation),
        maxCreateRevision: revision("max-create-rev", invocation))
    guard !request.keysOnly || !request.countOnly else {
        throw CommandFailure("`--keys-only` and `--count-only` cannot be set at the same time, choose one", .arguments)
    }
    let orders: [String: RangeRequest.SortOrder] = ["": .unordered, "ASCEND": .ascend, "DESCEND": .descend]
    let targets: [String: RangeRequest.SortTarget] = [
        "": .key, "CREATE": .create, "KEY": .key, "MODIFY": .mod, "VALUE": .value, "VERSION": .version,
    ]
    request.serializable = try isSerializable(invocation)
    guard let order = orders[invocation["order"].uppercased()] else {
        throw CommandFailure("bad sort order \(invocation["order"])", .unsupported)
    }
    guard let target = targets[invocation["sort-by"].uppercased()] else {
        throw CommandFailure("bad sort target \(invocation["sort-by"])", .unsupported)
    }

    // Reject a revision filter whose minimum exceeds its maximum. A maximum of zero means no limit.
    for (name, minimum, maximum) in [
        ("Create", request.minCreateRevision, request.maxCreateRevision),
        ("Mod", request.minModRevision, request.maxModRevision),
    ] where maximum > .zero && minimum > maximum {
        throw CommandFailure("getMin\(name)Rev(=\(minimum)) > getMax\(name)Rev(=\(maximum))", .unsupported)
    }
    request.sortOrder = order
    request.sortTarget = target
    return request
}

func revision(_ flag: String, _ invocation: Invocation) -> Revision { Revision(rawValue: invocation.integer(flag)) }

// MARK: - del and compaction

let deleteCommand = Command(
    "del", taking: "<key> [range_end]", "Removes the specified key or range of keys [key, range_end)",
    flags: rangeFlags("delete") + [
        Flag("prev-kv", "return deleted key-value pairs"),
        Flag("range", "confirm that you mean to delete a range of keys"),
    ], example: "etcdctl del color"
) { (invocation) throws(CommandFailure) in
    let request = try deleteRequest(invocation)
    let reply = try Connection(invocation).call(request)
    invocation.show(reply, reply.header) {
        $0.fields(of: reply)
    } simple: {
        KeyStyle(invocation).write(reply, to: &$0)
    }
}

func deleteRequest(_ invocation: Invocation) throws(CommandFailure) -> DeleteRangeRequest {
    let (key, end) = try range(invocation)
    // Extra arguments suggest missing quotes, and ignoring them could delete the wrong keys.
    guard invocation.arguments.count <= 2 else {
        throw CommandFailure(
            "del command needs one argument as key and an optional argument as range_end", .arguments)
    }
    // Someone who types `del a b` may well mean those two keys.
    if invocation.arguments.count == 2, !end.isEmpty, !invocation.isOn("range") {
        StandardStream.error.write(
            "Warning: this deletes the range of keys from \(GoText.quoted(key.view)) up to but not including "
                + "\(GoText.quoted(end.view)). Add --range if that's what you mean.\n")
    }
    return DeleteRangeRequest(key: key, rangeEnd: end, prevKV: invocation.isOn("prev-kv"))
}

let compactionCommand = Command(
    "compaction", taking: "<revision>", "Compacts the event history in etcd",
    flags: [Flag("physical", "wait until all old revisions are physically removed")],
    formats: OutputFormat.etcdFormats, example: "etcdctl compaction 1000"
) { (invocation) throws(CommandFailure) in
    guard invocation.arguments.count == 1 else {
        throw CommandFailure("compaction command needs 1 argument", .arguments)
    }
    let number: Int64
    do throws(GoNumberError) { number = try GoValues.number(invocation.arguments[0]) } catch {
        throw CommandFailure(error.description)
    }
    let isPhysical = invocation.isOn("physical")
    try Connection(invocation).call(
        CompactionRequest(revision: Revision(rawValue: number), physical: isPhysical),
        timeout: isPhysical ? longTimeout(invocation) : nil)
    OutputBuffer.write { $0.line("compacted revision \(number)") }
}

/// The timeout in nanoseconds for operations that are slow on a large database: --command-timeout, or else an hour.
func longTimeout(_ invocation: Invocation) -> UInt64 {
    invocation.isGiven("command-timeout") ? invocation.duration("command-timeout") : 3600 * 1_000_000_000
}
