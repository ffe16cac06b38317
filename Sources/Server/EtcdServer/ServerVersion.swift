// ServerVersion.swift: the etcd version that this server reports.
//
// Clients, peers and operators use the version to decide what a server supports. `--version` prints the newest version
// of etcd that this program implements. A running member reports the one that it has chosen: in `/version`, in the
// response of Maintenance/Status and in messages to peers (Member/Cluster/MemberVersions.swift).
//
// READ NEXT  Listeners.swift

internal import EtcdAPI
internal import Member
internal import Membership
internal import ProjectVersion

package enum ServerVersion {
    package static let text = EtcdVersion.text
    private static let isOptimized = !_isDebugAssertConfiguration()

    /// Nil in the optimized build. Tutorials/scripts/programs.sh looks for these words in the output of `--version`.
    package static var buildWarning: String? {
        if isOptimized { return nil }
        return "this server was built without the optimizer, which is fine for learning. "
            + "To measure it or to run it in production, build it with `swift build -c release`"
    }

    /// The output of `--version`. Scripts parse the first four lines, which have the same labels as etcd's.
    package static let banner = """
        etcd Version: \(text)
        Git SHA: \(ProjectVersion.commit ?? "none")
        Go Version: none, this is Swift
        Go OS/Arch: \(platform)
        \(ProjectVersion.line)
        """

    /// The version of the compiler, in the place where etcd reports that of Go.
    static var compiler: String {
        #if compiler(>=6.4)
            "swift6.4 or later"
        #else
            "swift6.3"
        #endif
    }

    /// The operating system and CPU architecture as Go names them, such as "linux/amd64".
    package static let platform = "\(operatingSystem)/\(architecture)"

    private static var operatingSystem: String {
        #if os(macOS)
            "darwin"
        #else
            "linux"
        #endif
    }

    private static var architecture: String {
        #if arch(arm64)
            "arm64"
        #else
            "amd64"
        #endif
    }

    /// The text of the page `/version`.
    static func responseBody(of member: Member.Summary) -> String {
        let release = member.versions.announced
        let cluster = member.membership.version?.description ?? "not_decided"
        var fields = #""etcdserver":"\#(release.text)","etcdcluster":"\#(cluster)""#
        if release.has(.newReplies) {
            let storage = member.versions.storage?.description ?? "unknown"
            fields += #","storage":"\#(storage)""#
        }
        return "{\(fields)}"
    }
}
