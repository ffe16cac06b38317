// OnlineCommands.swift: the etcdutl commands that need a running cluster.
//
//     etcdutl check --endpoints=U              checks the health of each of these servers
//     etcdutl defrag --endpoints=U             reclaims the free space in their databases
//     etcdutl compact --endpoints=U 1000       deletes the history before revision 1000
//
// The original etcdutl only works on files, but some guides show these commands anyway, so we support them. They take
// the same connection flags and environment variables as etcdctl. The `check v2store` subcommand does come from the
// original, and works offline.
//
// This is the last file of the program.

internal import Bytes
internal import CommandTree
internal import EtcdAPI
internal import EtcdCaller
internal import Files
internal import GRPC
internal import GoText
internal import Identifiers
internal import OfflineData
internal import Protobuf
internal import V2Commands

enum OnlineCommands {
    private static let defragmentTimeoutNanoseconds: UInt64 = 600_000_000_000

    static let all = [
        Command(
            "check", "Checks whether servers are healthy", formats: [.simple],
            example: "etcdutl check --endpoints=10.0.0.1:2379",
            subcommands: [.checkV2Store.removed(in: "3.6", use: "etcd --v2-deprecation=write-only")]
        ) {
            (invocation) throws(CommandFailure) in
            try forEachEndpoint(of: invocation) { (client, endpoint) throws(GRPCStatus) in
                // A linearizable read needs a quorum, so a response shows that the member can reach one. The key
                // doesn't have to exist.
                do throws(GRPCStatus) { try client.call(RangeRequest(key: "health")) } catch {
                    guard error.isFromHealthyMember else { throw error }
                }
                return "Health check passed for \(endpoint)"
            }
        },
        Command(
            "compact", taking: "<revision>", "Deletes the history of all keys before a revision", formats: [.simple],
            example: "etcdutl compact --endpoints=10.0.0.1:2379 1000", run: compact),
    ]

    static func defragment(_ invocation: Invocation) throws(CommandFailure) {
        try forEachEndpoint(of: invocation) { (client, endpoint) throws(GRPCStatus) in
            try client.call(DefragmentRequest(), timeout: defragmentTimeoutNanoseconds)
            return "Defragmented \(endpoint)"
        }
    }

    private static func compact(_ invocation: Invocation) throws(CommandFailure) {
        guard invocation.arguments.count == 1, let number = Int64(invocation.arguments[0]), number > 0 else {
            throw CommandFailure("compact requires a revision", .arguments)
        }
        let client = try Connection(invocation).client
        do throws(GRPCStatus) {
            try client.call(CompactionRequest(revision: Revision(rawValue: number)))
        } catch {
            switch error.message {
            case APIError.compacted.text:
                // Compaction is cluster-wide, but some guides repeat it for each member, so this isn't an error.
                StandardStream.error.write("The history before revision \(number) was already compacted.\n")
            case APIError.futureRevision.text:
                // Read any key, just to get the current revision from the response header.
                let newest = try? client.call(RangeRequest(key: "health")).header?.revision
                throw CommandFailure(
                    "revision \(number) does not exist yet",
                    hint: newest.map { "The newest revision is \($0)." })
            default: throw CommandFailure(error)
            }
        }
        OutputBuffer.write { $0.line("Compacted etcd database up to revision \(number)") }
    }

    /// Runs `body` for one endpoint after another, and prints the lines that it returns.
    private static func forEachEndpoint(
        of invocation: Invocation, _ body: (EtcdCaller, String) throws(GRPCStatus) -> String
    ) throws(CommandFailure) {
        guard invocation.arguments.isEmpty else {
            throw CommandFailure("unexpected argument \(GoText.quoted(invocation.arguments[0]))", .arguments)
        }
        let client = try Connection(invocation).client
        var hasFailed = false
        for endpoint in client.settings.endpoints {
            do throws(CommandFailure) {
                let line = try callEndpoint(client, endpoint, body)
                OutputBuffer.write { $0.line(line) }
            } catch {
                hasFailed = true
                StandardStream.error.write("\(endpoint) failed: \(error.message)\n")
            }
        }
        if hasFailed { throw CommandFailure(exitCode: 1) }
    }

    /// Runs `body` with a client that's restricted to one endpoint, so it can't fail over to another.
    private static func callEndpoint(
        _ client: EtcdCaller, _ endpoint: String, _ body: (EtcdCaller, String) throws(GRPCStatus) -> String
    ) throws(CommandFailure) -> String {
        let endpointClient = try attempt(failingAs: .arguments) { try client.only(endpoint) }
        do throws(GRPCStatus) { return try body(endpointClient, endpoint) } catch { throw CommandFailure(error) }
    }
}
