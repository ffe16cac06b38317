// ExternalCommands.swift: runs `etcdctl` and `etcdutl` from the prompt.
//
// These are the ordinary binaries, so what you learn here works on any etcd. The playground only saves you from typing
// long URLs and paths:
//
//     etcdctl get x                     uses all members as endpoints
//     etcdctl get x --endpoints=n2      expands n2 to its client URL
//     etcdutl wal dump n2               expands n2 to its data directory, also in a path like n2/member/snap/db
//
// READ NEXT  BackgroundWatch.swift

import Disk
import Files

extension Session {
    /// Runs `etcdctl` against this cluster, expanding member names in `--endpoints` to URLs.
    func etcdctl(_ words: [String]) throws(PlaygroundError) {
        if words.contains(where: { $0.hasPrefix("--cluster") }) { try requireOwnAdvertisedURLs() }
        var environment = ["ETCDCTL_ENDPOINTS": cluster.members.map(\.etcdctlURL).joined(separator: ",")]
        if cluster.hasTLS { environment["ETCDCTL_CACERT"] = cluster.certificate }

        // etcdctl warns if it gets both a flag and its variable.
        for (flag, variable) in ["--endpoints": "ETCDCTL_ENDPOINTS", "--cacert": "ETCDCTL_CACERT"]
        where words.contains(where: { $0.hasPrefix(flag) }) {
            environment[variable] = nil
        }
        let words = replacingValues(in: words) { flag, value in
            guard flag == "--endpoints" else { return value }
            let names = value.split(separator: ",").map(String.init)
            return names.map { cluster[$0]?.etcdctlURL ?? $0 }.joined(separator: ",")
        }
        try runProgram([siblingExecutable("etcdctl")] + words, adding: environment)
    }

    /// With --cluster, etcdctl takes its endpoints from the member list, which has the standard ports. It would then
    /// defragment a real etcd that has taken one of them from a stopped member.
    private func requireOwnAdvertisedURLs() throws(PlaygroundError) {
        for member in cluster.members where member.processID == nil && !StandardPorts.isFree(member.advertisedPort) {
            throw PlaygroundError(
                "\(member.name) is down and another process has its port, \(member.advertisedPort), so --cluster "
                    + "would reach that process. Leave out --cluster")
        }
    }

    /// Runs `etcdutl`, expanding member names to data directories, except in `--name`, which really takes a name.
    func etcdutl(_ words: [String]) throws(PlaygroundError) {
        let words = replacingValues(in: words) { flag, value in
            let name = String(value.prefix { $0 != "/" })
            guard flag != "--name", let member = cluster[name] else { return value }
            return member.dataDirectory + value.dropFirst(name.count)
        }
        try runProgram([siblingExecutable("etcdutl")] + words)
    }

    /// Maps each argument through `replace`, which also gets the flag that the value may belong to. That's the first
    /// half of a `--flag=value` argument, and otherwise the previous word.
    private func replacingValues(in words: [String], by replace: (_ flag: String, _ value: String) -> String)
        -> [String]
    {
        var result: [String] = []
        var previousWord = ""
        for word in words {
            let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
            if word.hasPrefix("--"), parts.count == 2 {
                let flag = parts[0]
                let value = replace(flag, parts[1])
                result.append("\(flag)=\(value)")
            } else {
                result.append(replace(previousWord, word))
            }
            previousWord = word
        }
        return result
    }
}

extension MemberProcess {
    /// etcdctl prints its endpoints, so it gets the URL that `status` shows. But while the member is down, its standard
    /// port may belong to a real etcd.
    fileprivate var etcdctlURL: String { processID == nil ? clientURL : advertisedURL }
}

/// Returns the path to a binary that's installed next to the playground.
func siblingExecutable(_ name: String) -> String { joinPath(parentPath(of: ThisProcess.executable), name) }

/// Runs a program to completion, with empty input and its output going to our terminal. Throws if it fails.
func runProgram(_ command: [String], adding environment: [String: String] = [:]) throws(PlaygroundError) {
    let exitCode = try FileSystem().wrapDiskErrors { () throws(DiskError) in
        ChildProcess.wait(for: try ChildProcess.start(command, adding: environment))
    }
    guard exitCode == 0 else {
        let programName = command[0].split(separator: "/").last ?? ""
        throw PlaygroundError("\(programName) exited with code \(exitCode)")
    }
}
