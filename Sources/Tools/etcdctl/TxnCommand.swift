// TxnCommand.swift: `txn`, which reads an atomic if-then-else transaction from standard input and runs it.
//
// The command reads three lists, each ended by an empty line: comparisons, the commands to execute if all of them are
// true, and the commands to execute otherwise:
//
//     value("color") = "blue"          compares
//                                      (an empty line)
//     put color green                  success
//                                      (an empty line)
//     get color                        failure
//                                      (an empty line)
//
// READ NEXT  WatchCommand.swift

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import GoText
internal import Identifiers

let txnCommand = Command(
    "txn", "Processes all the requests in one transaction",
    flags: [Flag("interactive", short: "i", "input transaction in interactive mode")],
    example: #"printf 'version("color") = "0"\n\nput color blue\n\nget color\n\n' | etcdctl txn"#,
    details: """
        The input consists of comparisons, the requests if they are true, and the requests if they are not. Each list ends
        with an empty line. Comparisons have the form TARGET("KEY") = "VALUE". The target is value, version, create, mod or
        lease, and the operator is =, !=, < or >. Requests are the commands get, put and del with their flags.
        """
) { (invocation) throws(CommandFailure) in
    guard invocation.arguments.isEmpty else { throw CommandFailure("txn command does not accept argument", .arguments) }
    var lines = InputLines()

    // Reads one list, up to the empty line that ends it. In interactive mode, `title` is the prompt.
    func read<Item>(
        _ title: String, _ parse: (String) throws(CommandFailure) -> Item
    ) throws(CommandFailure) -> [Item] {
        if invocation.isOn("interactive") { OutputBuffer.write { $0.line(title) } }
        var items: [Item] = []
        while let line = lines.next() {
            let text = trimmed(line)
            if text.isEmpty { return items }
            items.append(try parse(text))
        }
        throw CommandFailure("EOF", .input, hint: "Each of the three lists must end with an empty line.")
    }
    func request(_ line: String) throws(CommandFailure) -> RequestOp { try parseOperation(line, invocation) }
    func comparison(_ line: String) throws(CommandFailure) -> Compare { try parseComparison(line, invocation) }
    var transaction = TxnRequest()
    transaction.compare = try read("compares:", comparison)
    transaction.success = try read("success requests (get, put, del):", request)
    transaction.failure = try read("failure requests (get, put, del):", request)
    let reply = try Connection(invocation).call(transaction)
    let style = KeyStyle(invocation)
    invocation.show(reply, reply.header) { output in
        output.field("Succeeded", reply.succeeded)
        for part in reply.responses { writeFields(of: part, to: &output) }
    } simple: { output in
        output.line(reply.succeeded ? "SUCCESS" : "FAILURE")
        for part in reply.responses {
            output.line()
            switch part.response {
            case .responseRange(let reply)?: style.write(reply, to: &output)
            case .responsePut(let reply)?: style.write(reply, to: &output)
            case .responseDeleteRange(let reply)?: style.write(reply, to: &output)
            case .responseTxn?, nil: break
            }
        }
    }
}

private func trimmed(_ line: String) -> String {
    String(line.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
}

/// Prints one operation's response in the `fields` format.
private func writeFields(of part: ResponseOp, to output: inout OutputBuffer) {
    switch part.response {
    case .responseRange(let reply)?:
        output.header(reply.header)
        output.fields(of: reply)
    case .responsePut(let reply)?:
        output.header(reply.header)
        output.fields(of: reply)
    case .responseDeleteRange(let reply)?:
        output.header(reply.header)
        output.fields(of: reply)
    case .responseTxn?, nil: break
    }
}

/// Parses a line such as `put color blue --lease=7`.
private func parseOperation(_ line: String, _ invocation: Invocation) throws(CommandFailure) -> RequestOp {
    guard let words = ShellWords.split(line) else {
        throw CommandFailure("invalid txn request: \(line) (a quote is not closed)", .input)
    }
    guard words.count > 1 else {
        throw CommandFailure("invalid txn compare request: \(line)", .input)
    }

    // A command can be abbreviated to any unambiguous prefix. It takes the same flags as it does outside a transaction.
    let commands = [putCommand, getCommand, deleteCommand].filter { $0.name.hasPrefix(words[0]) }
    guard commands.count == 1, let nestedInvocation = try? invocation.nested(commands[0], Array(words.dropFirst()))
    else {
        throw CommandFailure("invalid txn request: \(line)", .input)
    }
    switch commands[0].name {
    case "put": return RequestOp(request: .requestPut(try putRequest(nestedInvocation)))
    case "get": return RequestOp(request: .requestRange(try rangeRequest(nestedInvocation)))
    default: return RequestOp(request: .requestDeleteRange(try deleteRequest(nestedInvocation)))
    }
}

/// The parts of a comparison, such as `version("color") > "3"`. Parsing stops at the first syntax error and leaves the
/// remaining parts empty, so the error message can show how far it got.
private struct ComparisonParts {
    let target: Substring
    var key = ByteSlice()
    var operatorText: Substring = ""
    var value = ByteSlice()
    var hasSpaceBeforeOperator = false
    var isComplete = false

    init(_ line: String) {
        target = line.prefix { $0 != "(" }
        var rest = line.dropFirst(target.count + 1)
        guard target.count < line.count, let quotedKey = GoText.takeQuoted(&rest) else { return }
        key = quotedKey

        guard rest.first == ")" else { return }
        hasSpaceBeforeOperator = rest.hasPrefix(") ")
        rest = rest.dropFirst().drop { $0 == " " }
        operatorText = rest.prefix { $0 != " " }

        rest = rest.dropFirst(operatorText.count).drop { $0 == " " }
        guard let quotedValue = GoText.takeQuoted(&rest) else { return }
        value = quotedValue
        isComplete = true
    }
}

/// Parses a line such as `version("color") > "3"`.
private func parseComparison(_ line: String, _ invocation: Invocation) throws(CommandFailure) -> Compare {
    let parts = ComparisonParts(line)
    guard parts.isComplete else {
        let parsedSoFar =
            "\(parts.target)(\(GoText.quoted(parts.key.view))) \(parts.operatorText) \(GoText.quoted(parts.value.view))"
        throw CommandFailure("malformed comparison: \(line); got \(parsedSoFar)", .input)
    }
    let operators: [Substring: Compare.CompareResult] = ["=": .equal, "!=": .notEqual, ">": .greater, "<": .less]
    guard let result = operators[parts.operatorText] else {
        throw CommandFailure(
            "malformed comparison: \(line) (unknown operator \(parts.operatorText); use =, !=, < or >)", .input)
    }
    if !parts.hasSpaceBeforeOperator {
        invocation.warnThatGoRejects("an operator right after the parenthesis", instead: "Add a space")
    }
    func number(radix: Int = 10) throws(CommandFailure) -> Int64 {
        do throws(GoNumberError) { return try GoValues.number(parts.value.lossyText, radix: radix) } catch {
            throw CommandFailure("invalid txn compare request: \(line) (\(error))", .input)
        }
    }

    // The target determines how to read the value: as raw bytes, a decimal number or a hexadecimal lease ID.
    var compare = Compare(result: result, key: parts.key)
    switch parts.target {
    case "ver", "version":
        compare.target = .version
        compare.targetUnion = .version(try number())
    case "c", "create":
        compare.target = .create
        compare.targetUnion = .createRevision(Revision(rawValue: try number()))
    case "m", "mod":
        compare.target = .mod
        compare.targetUnion = .modRevision(Revision(rawValue: try number()))
    case "val", "value":
        compare.target = .value
        compare.targetUnion = .value(parts.value)
    case "lease":
        invocation.warnThatGoRejects("a lease comparison in 3.5.37 or 3.7.5", instead: "Use 3.6.18 or a client library")
        compare.target = .lease
        compare.targetUnion = .lease(LeaseID(rawValue: try number(radix: 16)))
    default: throw CommandFailure("malformed comparison: \(line) (unknown target \(parts.target))", .input)
    }
    return compare
}
