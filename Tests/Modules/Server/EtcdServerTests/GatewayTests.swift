// GatewayTests.swift: all gRPC methods, the JSON gateway and the metrics page.
//
// The replies of the gateway and the metrics are compared with those of etcd.

import EtcdAPI
import Foundation
import GRPC
import Protobuf
import ServerProcess
import TestSupport
import Testing

extension Processes {
    @Suite("gRPC methods, JSON gateway and metrics", .needsOtherPrograms)
    struct GatewayTests {
        @Test("every gRPC method in the API schema is served, unless it's marked as unimplemented")
        func everyMethodIsServed() throws {
            let server = try ServerProcess(Program.ours)
            let client = try Client(server)
            for call in EtcdAPISchema.calls {
                let status = client.status(of: call.path)
                let isUnknown = status.code == .unimplemented && status.message.hasPrefix("unknown ")
                #expect(isUnknown == (call.handling == .unimplemented), "\(call.path): \(status)")
            }
            #expect(server.process.isRunning)
        }

        @Test("the gateway streams watches and snapshots as one JSON message per line")
        func gatewayStreamsJSONLines() throws {
            let server = try ServerProcess(Program.ours)
            for number in 0..<10 { try server.etcdctl("put", "b\(number)", String(repeating: "x", count: 100_000)) }
            try server.etcdctl("put", "a", "1")
            let watch = #"{"create_request":{"key":"YQ==","start_revision":"1"}}"#
            // A watch never ends, so curl stops after two seconds.
            let events = try server.curl("/v3/watch", "-N", "-m", "2", "-d", watch).split(separator: "\n")
            #expect(
                events.count == 2 && events[0].contains(#""created":true"#) && events[1].contains(#""events":[{"kv""#))
            let backup = try server.curl("/v3/maintenance/snapshot", "-d", "{}").split(separator: "\n")
            #expect(backup.count > 30 && backup.allSatisfy { $0.hasPrefix(#"{"result":{"#) && $0.hasSuffix("}}") })
        }

        /// Requests that exercise the operation counters. Keys are in base64: "YQ==" is a, "Yg==" is b, and so on.
        static let operations: [(path: String, body: String)] = [
            ("kv/put", #"{"key":"YQ==","value":"MTIz"}"#), ("kv/put", #"{"key":"YQ==","value":"MTI=","prev_kv":true}"#),
            ("kv/put", #"{"key":"YQ==","ignore_value":true}"#), ("kv/put", #"{"key":"Yw=="}"#),
            ("kv/range", #"{"key":"YQ=="}"#), ("kv/range", #"{"key":"YQ==","revision":99}"#),
            ("kv/range", #"{"key":"AA==","range_end":"AA==","serializable":true}"#),
            ("kv/deleterange", #"{"key":"Yw==","prev_kv":true}"#), ("kv/deleterange", #"{"key":"Yw=="}"#),
            (
                "kv/txn",
                #"{"compare":[{"key":"YQ==","target":"VERSION","version":"3"},{"key":"Yg=="}],"#
                    + #""success":[{"request_put":{"key":"Yg=="}},{"request_range":{"key":"YQ=="}}]}"#
            ),
            (
                "kv/txn",
                #"{"compare":[{"key":"YQ==","target":"VERSION","version":"7"},{"key":"Yg=="}],"#
                    + #""success":[{"request_put":{"key":"Yg=="}}],"failure":[{"request_range":{"key":"YQ=="}}]}"#
            ),
            ("kv/txn", #"{"success":[{"request_range":{"key":"YQ=="}},{"request_range":{"key":"Yg=="}}]}"#),
            ("kv/txn", #"{"success":[{"request_delete_range":{"key":"Yg=="}}]}"#),
            ("lease/grant", #"{"TTL":"1000","ID":"7"}"#), ("kv/put", #"{"key":"ZA==","lease":"7"}"#),
            ("kv/put", #"{"key":"ZQ==","lease":"7"}"#), ("lease/revoke", #"{"ID":"7"}"#),
            ("kv/compaction", #"{"revision":4,"physical":true}"#),
        ]

        @Test("the MVCC operation counters match etcd's after the same requests")
        func operationCounts() throws {
            let names = [
                "etcd_mvcc_delete_total", "etcd_mvcc_put_total", "etcd_mvcc_range_total", "etcd_mvcc_txn_total",
                "etcd_debugging_mvcc_compact_revision", "etcd_debugging_mvcc_db_compaction_keys_total",
                "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count",
                "etcd_debugging_mvcc_keys_total", "etcd_debugging_mvcc_range_total",
                "etcd_debugging_mvcc_total_put_size_in_bytes",
            ]
            let changes = try [Program.ours, Program.real].map { program in
                let server = try ServerProcess.atOldVersion(program)

                // A missing metric gets a placeholder value, whose change then fails the range check at the end.
                func readCounters() throws -> [String: Int] {
                    let words = try server.curl("/metrics").split(separator: "\n").map { $0.split(separator: " ") }
                    return Dictionary(
                        uniqueKeysWithValues: names.map { name in
                            (name, words.first { $0[0] == name }.flatMap { Int($0[1]) } ?? Int.min / 2)
                        })
                }
                let before = try readCounters()
                for (path, body) in Self.operations { _ = try server.curl("/v3/\(path)", "-d", body) }
                var changes = try readCounters().merging(before) { $0 - $1 }
                // etcd's compaction does an extra range read to learn the current revision, so subtract it.
                if program == Program.real {
                    for name in names where name.hasSuffix("_range_total") { changes[name, default: 0] -= 1 }
                }
                return changes
            }
            #expect(changes[0] == changes[1])
            #expect(changes[0].values.allSatisfy { (1...100).contains($0) }, "\(changes[0])")
        }

        @Test("metrics have the same names, types, labels and counts as etcd's")
        func metricsMatchEtcd() throws {
            let servers = try [Program.ours, Program.real].map { try ServerProcess.atOldVersion($0) }

            // Run the same workload on both servers, including a read that fails.
            for server in servers {
                for number in 0..<5 { try server.etcdctl("put", "a", "\(number)") }
                _ = try? server.etcdctl("get", "a", "--rev", "99")
                let lease = try server.etcdctl("lease", "grant", "100").split(separator: " ")[1]
                try server.etcdctl("lease", "keep-alive", "--once", String(lease))
                try server.etcdctl("lease", "revoke", String(lease))
                // The gateway counts as a client of an unknown version.
                _ = try server.curl("/v3/kv/range", "-d", #"{"key":"YQ=="}"#)
            }
            let ours = try servers[0].curl("/metrics")
            let real = try servers[1].curl("/metrics")
            func lines(_ text: String, _ isWanted: (Substring) -> Bool) -> Set<Substring> {
                Set(text.split(separator: "\n").filter(isWanted))
            }
            // The name and labels of each metric, except for those whose labels contain the server's version or ID.
            func series(_ text: String) -> Set<Substring> {
                Set(
                    lines(text) { !$0.hasPrefix("#") && !$0.contains("_version{") && !$0.contains("_server_id{") }
                        .map { $0.prefix(upTo: $0.lastIndex(of: " ")!) })
            }

            // Every metric type and series of ours must exist in etcd, apart from the listed additions.
            let isType = { (line: Substring) in line.hasPrefix("# TYPE") }
            #expect(lines(ours, isType).count > 20)
            let onlyOurs = [
                "etcd_server_long_turns_total", "etcd_server_job_seconds", "etcd_server_client_memory_",
                // These were added in etcd 3.6 and 3.7. test_newer_releases.py compares them.
                "etcd_network_known_peers", "etcd_server_feature_enabled", "etcd_server_range_duration_",
                "etcd_server_request_duration_", "etcd_debugging_server_watch_send_loop_",
            ]
            let unknown = lines(ours, isType).subtracting(lines(real, isType)).union(
                series(ours).subtracting(series(real)))
            #expect(unknown.filter { !onlyOurs.contains(where: $0.contains) } == [])

            // For KV calls, the revision, leases and client requests, the values must be equal too.
            let mustMatchExactly = { (line: Substring) in
                // Ranges are excluded, because this server counts a check of /health as one.
                line.hasPrefix("grpc_server_handled_total") && line.contains("KV\"") && !line.hasSuffix(" 0")
                    && !line.contains(#"{grpc_code="OK",grpc_method="Range""#)
                    || line.hasPrefix("etcd_debugging_mvcc_current_revision")
                    || line.hasPrefix("etcd_debugging_lease_")
                    || line.hasPrefix("etcd_server_client_requests_total{") && !line.contains("unknown")
            }
            #expect(lines(ours, mustMatchExactly) == lines(real, mustMatchExactly))
            #expect(ours.contains("etcd_disk_wal_fsync_duration_seconds_count "))
        }
    }
}
