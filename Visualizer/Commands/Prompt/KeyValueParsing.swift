// KeyValueParsing.swift: builds the API requests for the prompt's `put`, `get`, `del` and `txn` commands.
//
// The first three map directly onto their requests. A transaction needs a small parser: it has a list of comparisons,
// the operations to run if they all hold, and the operations to run otherwise. etcdctl reads those from several lines.
// At our prompt they go on one line, with `;` between the clauses of each section:
//
//     txn value("x") = "1"; mod("y") < "9" then put y 2; del x else get x
//
// READ NEXT  OperatorCalls.swift

import Bytes
import EtcdAPI
import Identifiers

extension PromptCommand {
    func putRequest(lastLease: LeaseID) throws(PromptError) -> PutRequest {
        PutRequest(
            key: ByteSlice(utf8: words[0]),
            value: ByteSlice(utf8: words.dropFirst().joined(separator: " ")),
            lease: try LeaseID(flags["--lease"] ?? "0", last: lastLease),
            prevKV: flags["--prev-kv"] != nil)
    }

    var rangeRequest: RangeRequest {
        RangeRequest(
            key: keys.key, rangeEnd: keys.end, limit: number(for: "--limit"), revision: revision,
            serializable: flags["--consistency"] == "s", keysOnly: flags["--keys-only"] != nil)
    }

    var deleteRequest: DeleteRangeRequest {
        DeleteRangeRequest(key: keys.key, rangeEnd: keys.end, prevKV: flags["--prev-kv"] != nil)
    }

    // MARK: - Transactions

    private enum TransactionSection { case comparisons, success, failure }

    func transactionRequest(lastLease: LeaseID) throws(PromptError) -> TxnRequest {
        guard words.contains("then") else {
            throw PromptError("usage: txn value(\"x\") = \"1\" then put y 2 else get x")
        }

        var request = TxnRequest()
        var section = TransactionSection.comparisons
        var clause: [String] = []

        func finishClause() throws(PromptError) {
            guard !clause.isEmpty else { return }
            switch section {
            case .comparisons: request.compare.append(try Self.parseComparison(clause))
            case .success: request.success.append(try Self.parseOperation(clause, lastLease: lastLease))
            case .failure: request.failure.append(try Self.parseOperation(clause, lastLease: lastLease))
            }
            clause = []
        }

        // Collect words until a keyword or a semicolon ends the clause. The semicolon may be attached to a word.
        for word in words {
            if word == "then" || word == "else" {
                try finishClause()
                section = word == "then" ? .success : .failure
            } else if word.hasSuffix(";") {
                if word != ";" { clause.append(String(word.dropLast())) }
                try finishClause()
            } else {
                clause.append(word)
            }
        }
        try finishClause()
        return request
    }

    /// Parses an operation, which has the same syntax as the standalone command.
    private static func parseOperation(_ words: [String], lastLease: LeaseID) throws(PromptError) -> RequestOp {
        // Every prompt has these three commands, so it doesn't matter whose grammar we use.
        let grammar = Grammar(of: .sandbox)
        return switch words[0] {
        case "put": RequestOp(request: .requestPut(try grammar.parse(words).putRequest(lastLease: lastLease)))
        case "get": RequestOp(request: .requestRange(try grammar.parse(words).rangeRequest))
        case "del": RequestOp(request: .requestDeleteRange(try grammar.parse(words).deleteRequest))
        default: throw PromptError("a transaction can put, get and del, but not `\(words[0])`")
        }
    }

    /// Parses three words of the form "field(key) operator operand". `InputLine` has already removed any quotes.
    private static func parseComparison(_ words: [String]) throws(PromptError) -> Compare {
        let operators: [String: Compare.CompareResult] = ["=": .equal, "!=": .notEqual, "<": .less, ">": .greater]
        let syntaxError = PromptError("a comparison looks like this: value(\"x\") = \"1\"")
        guard words.count == 3, !words.contains(where: FlagWord.isFlag) else { throw syntaxError }

        let target = words[0]
        guard target.hasSuffix(")"), let parenthesis = target.firstIndex(of: "(") else { throw syntaxError }
        guard let result = operators[words[1]] else { throw syntaxError }
        let field = String(target[..<parenthesis])
        let key = String(target[parenthesis...].dropFirst().dropLast())
        let operand = words[2]

        // The trace stores this number as an `Int`, which has 32 bits in the browser.
        func numericOperand() throws(PromptError) -> Int64 { try Grammar.number(operand, in: 0...Int64(Int32.max)) }

        var compare = Compare(result: result, key: ByteSlice(utf8: key))
        switch field {
        case "value", "val":
            compare.target = .value
            compare.targetUnion = .value(ByteSlice(utf8: operand))
        case "version", "ver":
            compare.target = .version
            compare.targetUnion = .version(try numericOperand())
        case "create", "c":
            compare.target = .create
            compare.targetUnion = .createRevision(Revision(rawValue: try numericOperand()))
        case "mod", "m":
            compare.target = .mod
            compare.targetUnion = .modRevision(Revision(rawValue: try numericOperand()))
        default:
            throw PromptError("a transaction can compare value, version, create and mod")
        }
        return compare
    }
}

extension LeaseID {
    /// Parses a hexadecimal lease ID, or the word "last", which stands for the most recently granted lease.
    init(_ word: String, last: LeaseID) throws(PromptError) {
        if word == "last" {
            guard last != .none else { throw PromptError("there is no lease yet; try `lease grant 5`") }
            self = last
        } else if let number = Int64(word, radix: 16) {
            self = LeaseID(rawValue: number)
        } else {
            throw PromptError("`\(word)` is not a lease ID; use `last` for the newest one")
        }
    }
}
