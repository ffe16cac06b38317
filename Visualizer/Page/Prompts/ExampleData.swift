// ExampleData.swift: the realistic keys that the command `data` writes.
//
// The keys of `data kubernetes` have the names that Kubernetes uses. Its values are shortened: a real object has a few
// kilobytes in a binary format.
//
// READ NEXT  LoadReport.swift

package enum ExampleData {
    /// The keys and values of `data config` or `data kubernetes`, and what to say when they are written.
    package static func named(_ name: String) -> (entries: [(String, String)], summary: String) {
        let (entries, prefix) = name == "config" ? (config, "/config") : (kubernetes, "/registry")
        return (entries, "\(entries.count) keys were written. `get \(prefix)/*` shows them.")
    }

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
