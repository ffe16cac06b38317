// DataCommands.swift: writing, reading and deleting keys, and realistic examples.
//
// Any member accepts these requests. But a member that is paused or separated from the others would not reply, and
// during an election, a follower may pass a write on to the leader that has just crashed. That is why `playground`
// sends its requests to the current leader.
//
// The keys of `data kubernetes` have the names that Kubernetes uses. Its values are shortened: a real object has a few
// kilobytes in a binary format.
//
// READ NEXT  BackgroundWatch.swift

import Bytes
import EtcdAPI
import EtcdCaller
import Identifiers

extension Session {
    func put(_ words: [String]) throws(Problem) {
        let value = words.dropFirst().joined(separator: " ")
        let reply = try callLeader(PutRequest(key: ByteSlice(utf8: words[0]), value: ByteSlice(utf8: value)))
        say("ok, revision \(reply.header?.revision ?? .zero)")
    }

    /// `get color`, or `get /config/*` for all keys that begin with `/config/`.
    func get(_ words: [String]) throws(Problem) {
        let (key, end) = Self.range(words[0])
        let reply = try callLeader(RangeRequest(key: key, rangeEnd: end, limit: 50))
        if reply.kvs.isEmpty { return say("no such key") }
        for entry in reply.kvs { say("\(entry.key.lossyText) = \(entry.value.lossyText)") }
        if reply.more { say("... and \(reply.count - Int64(reply.kvs.count)) more") }
    }

    func delete(_ words: [String]) throws(Problem) {
        let (key, end) = Self.range(words[0])
        let reply = try callLeader(DeleteRangeRequest(key: key, rangeEnd: end))
        if reply.deleted == 0 { return say("no such key") }
        say(
            "\(reply.deleted) \(reply.deleted == 1 ? "key" : "keys") deleted, revision \(reply.header?.revision ?? .zero)"
        )
    }

    /// One key, or with `*` at the end, all keys that begin with the rest.
    static func range(_ word: String) -> (key: ByteSlice, end: ByteSlice) {
        word.hasSuffix("*")
            ? prefixRange(ByteSlice(utf8: String(word.dropLast()))) : (ByteSlice(utf8: word), ByteSlice())
    }

    func data(_ words: [String]) throws(Problem) {
        let entries = words[0] == "config" ? ExampleData.config : ExampleData.kubernetes
        for (key, value) in entries {
            try callLeader(PutRequest(key: ByteSlice(utf8: key), value: ByteSlice(utf8: value)))
        }
        say("\(entries.count) keys were written. `get \(words[0] == "config" ? "/config" : "/registry")/*` shows them.")
    }
}

enum ExampleData {
    /// The settings of three services. Real services read such keys when they start, and watch them for changes.
    static let config: [(String, String)] = ["shop", "billing", "search"].flatMap { service in
        [
            ("/config/\(service)/database/url", "postgres://db.internal:5432/\(service)"),
            ("/config/\(service)/database/pool-size", "20"), ("/config/\(service)/log-level", "info"),
            ("/config/\(service)/features/new-checkout", service == "shop" ? "true" : "false"),
            ("/config/\(service)/instances/1", #"{"address":"10.0.0.11:8080","version":"2.4.1"}"#),
        ]
    }

    /// A deployment with three pods on two nodes.
    static let kubernetes: [(String, String)] =
        ["default", "kube-system"].map { ("/registry/namespaces/\($0)", object("Namespace", $0, #""phase":"Active""#)) }
        + ["node-1", "node-2"].flatMap { node in
            [
                ("/registry/minions/\(node)", object("Node", node, #""ready":true"#)),
                ("/registry/leases/kube-node-lease/\(node)", object("Lease", node, #""holder":"\#(node)""#)),
            ]
        }
        + [
            ("/registry/deployments/default/web", object("Deployment", "web", #""replicas":3"#)),
            ("/registry/services/specs/default/web", object("Service", "web", #""clusterIP":"10.96.0.20""#)),
            ("/registry/configmaps/default/web", object("ConfigMap", "web", #""color":"blue""#)),
        ]
        + (1...3).map { number in
            let name = "web-7d4b9c-\(number)"
            return ("/registry/pods/default/\(name)", object("Pod", name, #""node":"node-\#(1 + number % 2)""#))
        }

    private static func object(_ kind: String, _ name: String, _ fields: String) -> String {
        #"{"kind":"\#(kind)","name":"\#(name)",\#(fields)}"#
    }
}
