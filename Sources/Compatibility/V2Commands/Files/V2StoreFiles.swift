// V2StoreFiles.swift: the `check v2store` command, which looks for v2 keys in a data directory.
//
// etcd 3.4 and 3.5 keep v2 keys in a separate store (`--enable-v2`). This server and etcd 3.6 reject a data directory
// with keys in that store, so operators run this check before upgrading. It looks in two places:
//
//     member/snap/*.snap    the whole v2 store as of the newest snapshot
//     member/wal            all requests since then. etcd's own command skips these, so it misses recent keys.
//
// READ NEXT  V2Backup.swift
// SHOWN BY   Tests/Processes/Tools/test_etcdutl.py

internal import Bytes
package import CommandTree
internal import Disk
internal import EtcdAPI
internal import Files
internal import GoText
internal import Membership
internal import OfflineData
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

extension Command {
    package static let checkV2Store = Command(
        "v2store", "Checks whether a data directory has v2 keys",
        flags: [
            dataDirectory, Flag("wal-dir", .text, "the WAL directory, if the member was started with this flag"),
        ], formats: OutputFormat.etcdFormats, example: "etcdutl check v2store --data-dir s1.etcd"
    ) { (invocation) throws(CommandFailure) in
        let member = try StoppedMember.named(by: invocation)
        let walDirectory = invocation["wal-dir"]
        let log = try StoppedMember.log(of: member.directory, elsewhere: walDirectory.isEmpty ? nil : walDirectory)
        if let location = try attempt({ try member.firstV2Key(log: log) }) {
            throw CommandFailure(
                "detected custom content in v2store",
                hint: "\(location)\n\(Command.v2ImportAdvice)")
        }
        OutputBuffer.write { $0.line("No custom content found in v2store.") }
    }
}

extension StoppedMember {
    /// Describes where the first v2 key was found, or returns nil if there are none.
    fileprivate func firstV2Key(log: String) throws -> String? {
        let (snapshot, contents) = try read(log: log)
        if let snapshot, !snapshot.data.isEmpty, let path = try Membership.firstV2Key(in: snapshot.data.view) {
            return "The newest snapshot file has the key \(path)."
        }
        for entry in contents.entries {
            // Paths under /0/ hold etcd's own cluster metadata, and QGET is a quorum read. Neither is user data.
            guard let request = entry.v2Request, !request.path.hasPrefix("/0/"), request.method != "QGET"
            else { continue }
            return "Entry \(entry.index) of the log is \(request.method) \(request.path)."
        }
        return nil
    }
}

extension Entry {
    /// The request to the v2 store, if this entry is one.
    fileprivate var v2Request: V2Request? {
        guard type == .normal else { return nil }

        // etcd logs a v2 request either on its own or wrapped in an `InternalRaftRequest`.
        guard let command = try? InternalRaftRequest(logged: data).command else {
            return data.isEmpty ? nil : try? V2Request(decoding: data)
        }
        if case .v2(let request) = command { return request }
        return nil
    }
}
