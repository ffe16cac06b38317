// ServerVersion.swift: the etcd version that this server reports.
//
// Clients, peers and operators use the version to decide what a server supports. `--version` prints the newest version
// of etcd that this binary implements. A running member may act as an older one (Member/Cluster/MemberVersions.swift),
// and it reports that version in `/version`, in Maintenance/Status and to its peers.
//
// READ NEXT  Shutdown.swift

internal import EtcdAPI
internal import Files
internal import Member
internal import Membership
internal import ProjectVersion

/// Version and build information, in the formats that etcd uses.
package enum ServerVersion {
    /// The newest etcd version that this binary implements.
    package static let text = EtcdVersion.text
    private static let isOptimized = !_isDebugAssertConfiguration()

    /// A warning for debug builds, or nil in a release build. Tutorials/scripts/programs.sh looks for it in the output
    /// of `--version`.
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
        Go OS/Arch: \(ThisProcess.platform)
        \(ProjectVersion.line)
        """

    /// The Swift version, which we report wherever etcd reports its Go version.
    static var compiler: String {
        #if compiler(>=6.4)
            "swift6.4 or later"
        #else
            "swift6.3"
        #endif
    }

    /// The JSON response for the `/version` endpoint.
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
