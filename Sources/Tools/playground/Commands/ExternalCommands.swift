// ExternalCommands.swift: `etcdctl` and `etcdutl` at the prompt.
//
// They are the ordinary programs, so what you learn here works on any etcd. Only the long addresses and paths are
// filled in:
//
//     etcdctl get x                     all members are its endpoints
//     etcdctl get x --endpoints=n2      the name of a member stands for its address
//     etcdutl wal dump n2               or for its data directory, also in n2/member/snap/db
//
// READ NEXT  BackgroundWatch.swift

import Disk
import Files

extension Session {
    func etcdctl(_ words: [String]) throws(PlaygroundError) {
        var variables = ["ETCDCTL_ENDPOINTS": cluster.members.map(\.clientURL).joined(separator: ",")]
        if cluster.hasTLS { variables["ETCDCTL_CACERT"] = cluster.certificate }
        let words = replacingValues(in: words) { flag, value in
            guard flag == "--endpoints" else { return value }
            let names = value.split(separator: ",").map(String.init)
            return names.map { cluster[$0]?.clientURL ?? $0 }.joined(separator: ",")
        }
        try runProgram([siblingExecutable("etcdctl")] + words, adding: variables)
    }

    func etcdutl(_ words: [String]) throws(PlaygroundError) {
        let words = replacingValues(in: words) { flag, value in
            let name = String(value.prefix { $0 != "/" })
            guard flag != "--name", let member = cluster[name] else { return value }
            return member.dataDirectory + value.dropFirst(name.count)
        }
        try runProgram([siblingExecutable("etcdutl")] + words)
    }

    /// `replace` receives each argument with the word before it, and each `--flag=value` in two parts.
    private func replacingValues(in words: [String], by replace: (String, String) -> String) -> [String] {
        zip([""] + words, words).map { before, word in
            let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
            return word.hasPrefix("--") && parts.count == 2
                ? "\(parts[0])=\(replace(parts[0], parts[1]))" : replace(before, word)
        }
    }
}

/// The path of a program that is in the same directory as this one.
func siblingExecutable(_ name: String) -> String { joinPath(parentPath(of: ThisProcess.executable), name) }

/// Runs a program that writes to this terminal. Its input is empty.
func runProgram(_ command: [String], adding variables: [String: String] = [:]) throws(PlaygroundError) {
    let code = try FileSystem().wrapDiskErrors { () throws(DiskError) in
        ChildProcess.wait(for: try ChildProcess.start(command, adding: variables))
    }
    guard code == 0 else {
        throw PlaygroundError("\(command[0].split(separator: "/").last ?? "") exited with code \(code)")
    }
}
