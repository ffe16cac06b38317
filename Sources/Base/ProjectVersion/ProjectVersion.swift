// ProjectVersion.swift: which release of this project a binary belongs to. START HERE.
//
// Our binaries report two versions. Clients and scripts need the version of etcd that we're compatible with
// (`EtcdVersion`), so that one appears wherever etcd prints its own. A bug report needs the version in this file.
//
// The build doesn't know its commit, because it also has to work from a source ZIP. Instead, every binary contains a
// placeholder, which Tutorials/deploy/archive.sh overwrites in the copy that it packages.
//
// SHOWN BY  Tests/Processes/Project/test_project_version.py

package enum ProjectVersion {
    /// Must match the newest heading in Tutorials/project/changes.md.
    package static let number = "0.1.0"

    /// The abbreviated Git commit, followed by `-dirty` if the sources had uncommitted changes. Nil unless the binary
    /// came from an archive.
    package static var commit: String? {
        // This module is never optimized, so the compiler can't work out the result before the spaces are replaced.
        let placeholder = "etcd-swift-commit:                        "
        return placeholder.split { $0 == ":" || $0 == " " }.dropFirst().first.map(String.init)
    }

    /// The line that every binary prints for `--version`. It avoids the word "version", because scripts find etcd's
    /// version by searching the output for that word.
    package static var line: String {
        let origin = commit.map { "commit \($0)" } ?? "built from source"
        return "etcd-swift \(number) (\(origin))\n"
    }
}
