// V2KeyCommands.swift: etcdctl's v2 commands for reading, writing and deleting files and directories.
//
// Six of them send the same PUT request. They differ in what they create, and in whether it may exist already:
//
//                  either way    must not exist    must exist
//     a file       set           mk                update
//     a directory  setdir        mkdir             updatedir
//
// READ NEXT  V2Event.swift

internal import Bytes
internal import CommandTree

private let ttl = Flag("ttl", .integer, "delete it after this many seconds")
private let sort = Flag("sort", "sort the result")
private let quorum = Flag("quorum", short: "q", "make sure that the result is not outdated")

let keyCommands: [Command] = [
    .v2(
        "set", taking: "<key> <value>", "Sets the value of a key",
        flags: [
            ttl, Flag("swap-with-value", .text, "only if the key has this value"),
            Flag("swap-with-index", .integer, "only if the key was last changed at this index"),
        ], example: "set /color blue", isForKeys: true
    ) { (invocation) throws(V2Failure) in
        try write(invocation, if: invocation.conditions(value: "swap-with-value", index: "swap-with-index"))
    },
    .v2(
        "mk", taking: "<key> <value>", "Creates a key that does not exist yet",
        flags: [ttl, Flag("in-order", "create a key with the next number in the directory <key>")],
        example: "mk /color blue", isForKeys: true
    ) { (invocation) throws(V2Failure) in
        let isInOrder = invocation.isOn("in-order")
        try write(invocation, method: isInOrder ? "POST" : "PUT", if: isInOrder ? [:] : ["prevExist": "false"])
    },
    .v2(
        "update", taking: "<key> <value>", "Changes a key that exists", flags: [ttl], example: "update /color red",
        isForKeys: true
    ) { (invocation) throws(V2Failure) in try write(invocation, if: ["prevExist": "true"]) },
    directoryCommand("setdir", "Creates a directory, also in place of a key", mustExist: nil),
    directoryCommand("mkdir", "Creates a directory that does not exist yet", mustExist: false),
    directoryCommand("updatedir", "Changes the TTL of a directory", mustExist: true),
    .v2(
        "get", taking: "<key>", "Prints the value of a key", flags: [sort, quorum], example: "get /color",
        isForKeys: true
    ) { (invocation) throws(V2Failure) in
        let event = try read(invocation.key(), invocation, isRecursive: false)
        guard !event.node.isDirectory else { throw .plain("\(event.node.key): is a directory") }
        event.print(for: invocation)
    },
    .v2(
        "ls", taking: "[key]", "Lists a directory",
        flags: [
            sort, quorum, Flag("recursive", short: "r", "also list the directories in it"),
            Flag("p", short: "p", "print a slash after each directory"),
        ], example: "ls -r /", isForKeys: true
    ) { (invocation) throws(V2Failure) in
        let event = try read(invocation.arguments.first ?? "/", invocation, isRecursive: invocation.isOn("recursive"))
        guard invocation["output"] == "simple" else { return event.print(for: invocation) }
        let nodes = event.node.isDirectory ? event.node.descendants : [event.node]
        printLines(nodes.map { $0.key + ($0.isDirectory && invocation.isOn("p") ? "/" : "") })
    },
    .v2(
        "rm", taking: "<key>", "Deletes a key or a directory",
        flags: [
            Flag("dir", "also delete an empty directory"),
            Flag("recursive", short: "r", "also delete a directory with everything in it"),
            Flag("with-value", .text, "only if the key has this value"),
            Flag("with-index", .integer, "only if the key was last changed at this index"),
        ], example: "rm /color", isForKeys: true
    ) { (invocation) throws(V2Failure) in
        var query = invocation.conditions(value: "with-value", index: "with-index")
        for name in ["dir", "recursive"] where invocation.isOn(name) { query[name] = "true" }
        try sendAndPrint(V2ClientRequest("DELETE", keyPath(invocation.key()), query: query), invocation)
    },
    .v2("rmdir", taking: "<key>", "Deletes an empty directory or a key", example: "rmdir /colors", isForKeys: true) {
        (invocation) throws(V2Failure) in
        try sendAndPrint(V2ClientRequest("DELETE", keyPath(invocation.key()), query: ["dir": "true"]), invocation)
    },
]

/// Defines a command that writes a directory. `mustExist` is its prevExist condition, or nil for none.
private func directoryCommand(_ name: String, _ about: String, mustExist: Bool?) -> Command {
    .v2(name, taking: "<key>", about, flags: [ttl], example: "\(name) /colors", isForKeys: true) {
        (invocation) throws(V2Failure) in
        let query = ["dir": "true", "prevExist": mustExist.map { "\($0)" }]
        let call = V2ClientRequest(
            "PUT", keyPath(try invocation.key()), query: query, form: ["ttl": invocation.ttlParameter])
        let event = try V2Event(V2Connection(invocation).send(call))
        if invocation["output"] != "simple" { event.print(for: invocation) }
    }
}

/// The URL path for a key. We resolve `..` first, so that a key can't escape to another endpoint such as /v2/members.
func keyPath(_ key: String) -> String { "/v2/keys" + V2ClientRequest.canonical(key) }

private func read(_ key: String, _ invocation: Invocation, isRecursive: Bool) throws(V2Failure) -> V2Event {
    let query = ["recursive": isRecursive, "sorted": invocation.isOn("sort"), "quorum": invocation.isOn("quorum")]
    return try V2Event(
        V2Connection(invocation).send(V2ClientRequest("GET", keyPath(key), query: query.mapValues { "\($0)" })))
}

/// Writes a file. The value is the second argument, or standard input if there is none.
private func write(_ invocation: Invocation, method: String = "PUT", if query: [String: String?]) throws(V2Failure) {
    let key = try invocation.key()
    let valueArgument = invocation.arguments.dropFirst().first
    let value = valueArgument ?? ShellWords.text(StandardInput.all())
    guard valueArgument != nil || !value.isEmpty else { throw .labelled("value required", exitCode: 1) }
    try sendAndPrint(
        V2ClientRequest(method, keyPath(key), query: query, form: ["value": value, "ttl": invocation.ttlParameter]),
        invocation)
}

/// Sends a write or a delete and prints the result. The simple format prints nothing for a directory.
private func sendAndPrint(_ call: V2ClientRequest, _ invocation: Invocation) throws(V2Failure) {
    let event = try V2Event(V2Connection(invocation).send(call))
    if !event.node.isDirectory || invocation["output"] != "simple" { event.print(for: invocation) }
}

extension Invocation {
    func key() throws(V2Failure) -> String {
        guard let key = arguments.first else { throw .labelled("key required", exitCode: 1) }
        return key
    }

    /// The value of `--ttl` in seconds, or nil if the node shouldn't expire.
    fileprivate var ttlParameter: String? { integer("ttl") > 0 ? "\(integer("ttl"))" : nil }

    /// The parameters of a compare-and-swap, from the flags with these names.
    fileprivate func conditions(value: String, index: String) -> [String: String?] {
        [
            "prevValue": self[value].isEmpty ? nil : self[value],
            "prevIndex": integer(index) == 0 ? nil : "\(integer(index))",
        ]
    }
}
