// ProcessTests.swift: the server program from an operator's point of view: starting, errors, signals, and full disks.

import Foundation
import ServerProcess
import TestSupport
import Testing

extension Processes {
    @Suite("Starting and stopping", .needsOtherPrograms)
    struct ProcessTests {
        @Test("the server shuts down cleanly on SIGTERM or SIGINT, and keeps its keys across a restart")
        func stopAndRestart() throws {
            let directory = try TemporaryDirectory()
            let first = try ServerProcess(Program.ours, in: directory)
            try first.etcdctl("put", "a", "1")
            try first.etcdctl("put", "a", "2")
            // logrotate scripts send SIGUSR1. Neither user signal may kill the server.
            for signal in [SIGUSR1, SIGUSR2] { kill(first.process.id, signal) }
            let hash = try first.hash()
            #expect(try first.curl("/version").contains(#""etcdcluster":"3.7.0""#))
            let end = first.stop()
            #expect(end.bySignal && end.status == SIGTERM)
            for message in [
                "ready to serve client requests", "set initial cluster version", "received signal; shutting down",
                "closed etcd server",
            ] {
                #expect(first.log.contains("\"msg\":\"\(message)\""))
            }
            let second = try ServerProcess(Program.ours, in: directory)
            #expect(try second.etcdctl("get", "a", "--print-value-only") == "2\n")
            #expect(try second.hash() == hash)
            #expect(second.stop(SIGINT).status == SIGINT)
        }

        @Test("SIGTERM stops the server even if its parent process had blocked it")
        func blockedSignalStillStopsServer() throws {
            let server = try ServerProcess(
                Program.ours, shell: "exec env --block-signal=TERM,INT \"$0\" \"$@\"")
            try server.etcdctl("put", "a", "1")
            #expect(server.stop().status == SIGTERM)
        }

        @Test("closed standard streams are reopened on /dev/null, so logs can't end up in a data file")
        func closedStreams() throws {
            let server = try ServerProcess(Program.ours, shell: "exec <&- >&- 2>&-")
            for stream in 0...2 {
                let link = "/proc/\(server.process.id)/fd/\(stream)"
                #expect(try FileManager.default.destinationOfSymbolicLink(atPath: link) == "/dev/null")
            }
        }

        /// With these arguments, the server exits immediately. etcd has the same exit status and, if it is 2,
        /// prints the same first line.
        static let exitingCommandLines: [[String]] = [
            ["--version"], ["--nosuch"], ["--name"], ["--snapshot-count", "abc"], ["--listen-client-urls", "foo"],
            ["--listen-client-urls", "http://localhost"], ["--initial-cluster-state", "foo"], ["--enable-v2=maybe"],
            ["extra"], ["--election-timeout", "100"], ["--auto-compaction-mode", "foo"], ["-h"],
            ["--listen-client-urls", "http://127.0.0.1:1"], ["--listen-peer-urls", "http://example.com:2380"],
        ]

        @Test(
            "invalid command lines have the same exit status and message as in a real etcd",
            arguments: exitingCommandLines)
        func exitStatusMatchesEtcd(arguments: [String]) throws {
            let directory = try TemporaryDirectory()
            let ours = try runCommand([Program.ours] + arguments, in: directory.url)
            let real = try runCommand([Program.real] + arguments, in: directory.url)
            #expect(ours.status == real.status)

            // Status 2 means the flags couldn't be parsed, and 1 means they failed validation.
            if real.status == 2 {
                #expect(ours.errors.split(separator: "\n").first == real.errors.split(separator: "\n").first)
                #expect(ours.errors.contains("\nUsage:\n"))
            }
            if real.status == 1 {
                let reason = real.errors.split(separator: "\n").first { $0.contains("failed to verify flags") }
                let error = try #require(reason?.range(of: "\"error\":").map { reason![$0.lowerBound...] })
                #expect(ours.errors.contains(error), "\(ours.errors)")
            }
            #expect(directory.list("").isEmpty, "something was made: \(directory.list(""))")
        }

        @Test("if an address is in use, the server exits with status 1 and creates no files")
        func addressInUse() throws {
            let directory = try TemporaryDirectory()
            let other = try TemporaryDirectory()
            let first = try ServerProcess(Program.ours, in: directory)
            let result = try runCommand([
                Program.ours, "--data-dir", other["data"], "--listen-client-urls", first.endpoint,
                "--advertise-client-urls", first.endpoint, "--listen-peer-urls", "http://127.0.0.1:0",
            ])
            #expect(result.status == 1)
            #expect(result.errors.contains("\"msg\":\"discovery failed\""))
            #expect(result.errors.contains("127.0.0.1:\(first.ports.client)"))
            #expect(other.list("").isEmpty)
        }

        @Test("--force-new-cluster does not remove the other members if there is no data yet")
        func forcedWithoutData() throws {
            let members = "m1=http://127.0.0.1:28880,m2=http://127.0.0.1:28881"
            let flags = ["--initial-cluster", members, "--force-new-cluster"]
            let server = try ServerProcess(Program.ours, flags: flags, waits: false)
            try server.process.wait(for: "startup") { server.log.contains("starting local member") }
            #expect(server.log.contains("ignored --force-new-cluster"))
            #expect(!server.log.contains("this member removes all others"))
        }

        @Test("a second server with the same directory waits until the first one has exited")
        func secondServerWaitsForLock() throws {
            let directory = try TemporaryDirectory()
            let first = try ServerProcess(Program.ours, in: directory)
            try first.etcdctl("put", "a", "1")
            let second = try ServerProcess(Program.ours, in: directory, waits: false)
            try second.process.wait(for: "the lock message") { second.log.contains("waiting for it") }
            try first.etcdctl("put", "a", "2")
            first.stop()
            try second.waitUntilHealthy()
            #expect(try second.etcdctl("get", "a", "--print-value-only") == "2\n")
        }

        @Test("a data directory without its WAL is rejected")
        func missingWALFailsStartup() throws {
            let directory = try TemporaryDirectory()
            let first = try ServerProcess(Program.ours, in: directory)
            try first.etcdctl("put", "a", "1")
            first.stop()
            try FileManager.default.removeItem(atPath: directory["data/member/wal"])
            let second = try ServerProcess(Program.ours, in: directory, waits: false)
            #expect(second.process.waitForExit().status == 1)
            #expect(second.log.contains("there is no WAL"))
        }

        @Test("the peer port serves /members, /version and /raft/probing, but not /health")
        func peerEndpoints() throws {
            let server = try ServerProcess(Program.ours)
            let members = try server.curl("/members", peer: true, "-i")
            #expect(members.contains("\"peerURLs\":[\"http://127.0.0.1:28880\"],\"name\":\"m1\",\"clientURLs\":[\""))
            #expect(members.lowercased().contains("x-etcd-cluster-id: "))
            #expect(try server.curl("/version", peer: true) == server.curl("/version"))
            #expect(try server.curl("/raft/probing", peer: true).hasPrefix(#"{"OK":true,"Now":"20"#))
            #expect(try server.curl("/health", peer: true) == "404 page not found\n")
        }

        @Test("the /members/hashkv peer endpoint returns the same hashes and errors as etcd's")
        func peerHashMatchesEtcd() throws {
            let replies = try [Program.ours, Program.real].map { program in
                let server = try ServerProcess.atOldVersion(program)
                try server.etcdctl("put", "key", "value")
                return try [#"{"revision":2}"#, "{}", #"{"revision":9}"#, "revision"].map {
                    try server.curl("/members/hashkv", peer: true, "-X", "GET", "-d", $0)
                }
            }
            #expect(replies[0] == replies[1])
            // The first two requests both mean the current revision. The others fail, each in its own way.
            #expect(Set(replies[0]).count == 3)
        }

        @Test("--max-snapshots limits the snapshot files regardless of --max-wals", arguments: [(2, 4), (4, 2)])
        func snapshotRetention(snapshots: Int, logs: Int) throws {
            let directory = try TemporaryDirectory()
            let server = try ServerProcess(
                Program.ours, in: directory,
                flags: ["--snapshot-count", "5", "--max-snapshots", "\(snapshots)", "--max-wals", "\(logs)"])
            for number in 0..<40 { try server.etcdctl("put", "key", "\(number)") }
            func snapshotFileCount() -> Int { directory.list("data/member/snap").count { $0.hasSuffix(".snap") } }
            try server.process.wait(for: "five snapshots") {
                server.log.components(separatedBy: "\"saved snapshot\"").count > 5
            }
            try server.process.wait(for: "old snapshots to be purged") { snapshotFileCount() == snapshots }
        }

        @Test("trace files record each stage of a write, and respect the size limits")
        func traceFilesAreRotated() throws {
            let directory = try TemporaryDirectory()
            let server = try ServerProcess(
                Program.ours, in: directory,
                flags: [
                    "--trace-dir", directory["trace"], "--trace-file-bytes", "65536", "--trace-total-bytes", "200000",
                ])
            try server.put((0..<40).map { ("key\($0 % 3)", String(repeating: "v", count: 100)) })
            #expect(server.stop().bySignal)
            let files = directory.list("trace").filter { $0.hasSuffix(".ndjson") }
            #expect(files.count > 1)
            var text = ""
            for file in files { text += try String(contentsOfFile: directory["trace/\(file)"], encoding: .utf8) }
            #expect(text.utf8.count < 300_000)
            for event in ["request-received", "entry-applied", "revision-written", "responses-sent", "log-synced"] {
                #expect(text.contains("\"\(event)\""), "no \(event)")
            }
        }
    }

    @Suite("Disk problems", .needsOtherPrograms)
    struct DiskTests {
        @Test("when the quota is exceeded, puts are rejected and deletions still work")
        func quotaExceeded() throws {
            let server = try ServerProcess(Program.ours, flags: ["--quota-backend-bytes", "400000"])
            let value = String(repeating: "q", count: 20_000)
            var attempts = 0
            var rejection = ""
            while attempts < 100, rejection.isEmpty {
                do { try server.etcdctl("put", "key\(attempts)", value) } catch { rejection = "\(error)" }
                attempts += 1
            }
            // The quota has room for about 20 values, less the database's overhead.
            #expect(attempts > 5 && attempts < 25)
            #expect(rejection.contains("etcdserver: mvcc: database space exceeded"))
            let error = #expect(throws: (any Error).self) { try server.etcdctl("txn", input: "\n\nput a \(value)\n\n") }
            #expect(String(describing: error).contains("database space exceeded"))
            #expect(try server.etcdctl("del", "key1") == "1\n")
        }

        @Test("if another program truncates the database, the server exits and never returns wrong data")
        func truncatedDatabaseStopsServer() throws {
            let directory = try TemporaryDirectory()
            let server = try ServerProcess(Program.ours, in: directory)
            let value = String(repeating: "x", count: 3000)
            try server.put((0..<60).map { ("key\($0)", value) })
            // Wait until the last writes are in the file.
            usleep(400_000)
            let file = try #require(FileHandle(forUpdatingAtPath: directory["data/member/snap/db"]))

            // Keep only the two meta pages.
            try file.truncate(atOffset: 8192)
            for number in 0..<60 {
                guard let output = try? server.etcdctl("get", "key\(number)", "--print-value-only") else { break }
                #expect(output == value + "\n")
            }
            #expect(server.process.waitForExit().status == 1)
            #expect(server.log.contains("another process"))
        }

        @Test("when the disk is full, the server exits, and acknowledged writes are not lost")
        func fullDiskLosesNoWrites() throws {
            let directory = try TemporaryDirectory()
            // Limit the size of files to 66 MB. The server must ignore the signal XFSZ, so that the system call fails
            // instead.
            let server = try ServerProcess(Program.ours, in: directory, shell: "trap '' XFSZ; ulimit -f 66000")
            let value = String(repeating: "y", count: 1_000_000)
            var acknowledged = 0
            // The value is too long for a command line, so etcdctl reads it from stdin.
            while acknowledged < 100, (try? server.etcdctl("put", "key\(acknowledged)", input: value)) != nil {
                acknowledged += 1
            }
            #expect(acknowledged > 20 && acknowledged < 100)
            #expect(server.process.waitForExit().status == 1)
            #expect(server.log.contains("\"level\":\"fatal\""))
            let restarted = try ServerProcess(Program.ours, in: directory)
            for number in [0, acknowledged / 2, acknowledged - 1] {
                #expect(try restarted.etcdctl("get", "key\(number)", "--print-value-only") == value + "\n")
            }

            // The put that failed may still have reached the WAL.
            let count = try restarted.etcdctl("get", "key", "--prefix", "--count-only", "-w", "fields")
            #expect(count.contains("\"Count\" : \(acknowledged)") || count.contains("\"Count\" : \(acknowledged + 1)"))
        }
    }
}
