// V2Event.swift: parses a response from /v2/keys and prints it in etcdctl's three output formats.
//
// Reads, writes and watches all return the same structure, in which a node is a file or a directory:
//
//     {"action":"set", "node":{"key":"/color","value":"blue","modifiedIndex":8,...}, "prevNode":{...}}
//
// READ NEXT  V2WatchCommands.swift

internal import CommandTree
internal import Files
internal import JSON

struct V2Event {
    /// For example `set`, `delete` or `expire`.
    let action: String
    let node: V2PrintedNode
    private let previous: V2PrintedNode?
    /// The store's index at the time of the response, from the X-Etcd-Index header.
    private let index: String

    /// Parses a response, throwing the server's error if it reports one.
    init(_ response: V2ClientResponse) throws(V2Failure) {
        guard let json = response.json, json.members != nil else {
            throw .request("client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint")
        }
        guard response.status == 200 || response.status == 201, let node = json["node"] else {
            throw .request(
                "\(json.number("errorCode")): \(json.text("message")) (\(json.text("cause"))) [\(json.number("index"))]"
            )
        }
        action = json.text("action")
        self.node = V2PrintedNode(fields: node)
        previous = json["prevNode"].map(V2PrintedNode.init)
        index = response.index
    }

    /// Prints the event in the format that `--output` selects.
    func print(for invocation: Invocation) {
        let previousLines = previous.map { ["PrevNode.Value: \($0.value)"] } ?? []
        switch invocation["output"] {
        case "simple": printLines(action == "delete" ? previousLines : [node.value])
        case "extended":
            let head = [
                "Key: \(node.key)", "Created-Index: \(node.createdIndex)", "Modified-Index: \(node.modifiedIndex)",
            ]
            let value = action == "delete" ? [] : ["", node.value]
            printLines(head + previousLines + ["TTL: \(node.ttl)", "Index: \(index)"] + value)
        case "json":
            let json = JSONValue(fields: [
                "action": .string(action), "node": node.json, "prevNode": previous?.json ?? .null,
            ])
            printLines([json.goText])
        case let format: StandardStream.error.write("Unsupported output format: \(format)\n")
        }
    }
}

/// A file or directory in a response.
struct V2PrintedNode {
    /// The node's JSON object, as the server sent it.
    let fields: JSONValue

    var key: String { fields.text("key") }
    var value: String { fields.text("value") }
    var isDirectory: Bool { fields["dir"]?.bool ?? false }
    var createdIndex: Int64 { fields.number("createdIndex") }
    var modifiedIndex: Int64 { fields.number("modifiedIndex") }
    /// The seconds that are left. Zero if the node does not expire.
    var ttl: Int64 { fields.number("ttl") }

    private var children: [V2PrintedNode]? { fields["nodes"]?.elements?.map(V2PrintedNode.init) }
    /// Everything below this node, with each directory listed before its contents.
    var descendants: [V2PrintedNode] { (children ?? []).flatMap { [$0] + $0.descendants } }

    /// The node as etcdctl 3.4 prints it, which reorders the fields and includes some that the server omits.
    var json: JSONValue {
        JSONValue(fields: [
            "key": .string(key), "dir": isDirectory ? .bool(true) : nil, "value": .string(value),
            "nodes": children.map { .array($0.map(\.json)) } ?? .null, "createdIndex": .number("\(createdIndex)"),
            "modifiedIndex": .number("\(modifiedIndex)"), "expiration": fields["expiration"],
            "ttl": ttl == 0 ? nil : .number("\(ttl)"),
        ])
    }
}
