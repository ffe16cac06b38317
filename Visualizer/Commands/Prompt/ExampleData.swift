// ExampleData.swift: the sample keys that the `data` command writes.
//
// An empty cluster gives the user nothing to query or watch, so there are two data sets that show typical uses of etcd.
// `data config` stores service configuration. `data kubernetes` uses the real key names of Kubernetes, but its values
// are short JSON stand-ins: a real object takes a few kilobytes in a binary format.
//
// READ NEXT  LoadReport.swift

package enum ExampleData {
    package typealias Entry = (key: String, value: String)

    /// Returns the data set called "config" or "kubernetes", and the message to print once it has been written.
    package static func named(_ name: String) -> (entries: [Entry], summary: String) {
        let entries = name == "config" ? configEntries() : kubernetesEntries()
        let prefix = name == "config" ? "/config" : "/registry"
        return (entries, "\(entries.count) keys were written. `get \(prefix)/*` shows them.")
    }

    /// The configuration of three services. Real services read such keys on startup and watch them for changes.
    private static func configEntries() -> [Entry] {
        ["shop", "billing", "search"].flatMap { service -> [Entry] in
            [
                ("/config/\(service)/database/url", "postgres://db.internal:5432/\(service)"),
                ("/config/\(service)/database/pool-size", "20"),
                ("/config/\(service)/log-level", "info"),
                ("/config/\(service)/features/new-checkout", service == "shop" ? "true" : "false"),
                ("/config/\(service)/instances/1", #"{"address":"10.0.0.11:8080","version":"2.4.1"}"#),
            ]
        }
    }

    /// A deployment with three pods on two nodes.
    private static func kubernetesEntries() -> [Entry] {
        var entries: [Entry] = []
        func add(_ kind: String, _ name: String, under path: String, fields: String) {
            entries.append(("/registry/\(path)/\(name)", #"{"kind":"\#(kind)","name":"\#(name)",\#(fields)}"#))
        }

        for namespace in ["default", "kube-system"] {
            add("Namespace", namespace, under: "namespaces", fields: #""phase":"Active""#)
        }

        // Kubernetes still stores nodes under their original name, "minions".
        let nodes = ["node-1", "node-2"]
        for node in nodes {
            add("Node", node, under: "minions", fields: #""ready":true"#)
            add("Lease", node, under: "leases/kube-node-lease", fields: #""holder":"\#(node)""#)
        }

        add("Deployment", "web", under: "deployments/default", fields: #""replicas":3"#)
        add("Service", "web", under: "services/specs/default", fields: #""clusterIP":"10.96.0.20""#)
        add("ConfigMap", "web", under: "configmaps/default", fields: #""color":"blue""#)
        for replica in 1...3 {
            let node = nodes[replica % nodes.count]
            add("Pod", "web-7d4b9c-\(replica)", under: "pods/default", fields: #""node":"\#(node)""#)
        }
        return entries
    }
}
