// MemberNames.swift: the names by which diagrams refer to a cluster's members.
//
// Trace events identify a member by its 64-bit ID, which is hard to read. Diagrams use the name that the member
// reported when it started, such as "n3", and only fall back to the ID if the traces have no name for it.
//
// Names aren't always unique. A member that's removed and added again gets a new ID, but often keeps its name. We tell
// the two apart by appending the start of each ID, as in "n3:52db". If two clusters use a name at the same time, a
// timeline that shows both appends the later cluster's number, as in "n3(2)".

package import History
package import Identifiers

/// Maps member IDs to display names and back.
package struct MemberNames: Sendable {
    /// How many hex digits of the ID are appended to an ambiguous name.
    private static let idPrefixLength = 4
    /// Names up to this many characters are short enough to keep their domain.
    private static let maxLengthWithDomain = 16

    /// All members in the traces, sorted by name. Diagrams show them in this order.
    package private(set) var members: [MemberID]
    private var names: [MemberID: String]
    /// What we append to the names that belong to more than one member.
    private var suffixes: [MemberID: String] = [:]

    /// Uses the given names, which are assumed to be unique.
    package init(_ names: [MemberID: String]) {
        self.names = names
        members = names.sorted { $0.value < $1.value }.map(\.key)
    }

    /// Uses the names recorded in the traces.
    package init(_ history: CausalHistory) {
        let names = history.names
        self.names = names
        members = history.members.sorted { left, right in (names[left] ?? "", left) < (names[right] ?? "", right) }

        for (member, name) in names where names.values.count(where: { $0 == name }) > 1 {
            suffixes[member] = Self.suffix(for: member)
        }
    }

    /// Names the tracks of a run with several clusters. Each cluster's new tracks come after those of earlier ones.
    init(_ run: WholeRun) {
        members = []
        names = [:]
        for (id, track) in run.tracks {
            names[id] = track.name ?? "\(track.member ?? id)"
            var suffix = ""
            if track.name != nil, let member = track.member { suffix += Self.suffix(for: member) }
            if let cluster = track.cluster { suffix += "(\(cluster))" }
            suffixes[id] = suffix
        }
        for cluster in run.clusters {
            let tracks = Set(cluster.history.members.compactMap { cluster.trackIDs[$0] }).subtracting(members)
            members += tracks.sorted { (self[$0], $0) < (self[$1], $1) }
        }
    }

    /// Gives a cluster's members the names of their tracks.
    func forMembers(of cluster: WholeRun.Cluster) -> MemberNames {
        var result = MemberNames(cluster.history)
        result.names = cluster.trackIDs.compactMapValues { names[$0] }
        result.suffixes = cluster.trackIDs.compactMapValues { suffixes[$0] }
        return result
    }

    private static func suffix(for member: MemberID) -> String { ":" + "\(member)".prefix(idPrefixLength) }

    /// The member's display name, with unprintable characters escaped.
    package subscript(member: MemberID) -> String {
        if member == .none { return "no member" }
        guard let name = names[member] else { return "\(member)" }
        return Typography.printable(name) + (suffixes[member] ?? "")
    }

    /// A copy in which long host names are cut at the first dot, unless that would make two different names equal.
    var withoutDomains: MemberNames {
        var shortened = self
        for (member, name) in names where name.count > Self.maxLengthWithDomain {
            shortened.names[member] = String(name.prefix { $0 != "." })
        }
        let staysDistinct = Set(shortened.names.values).count == Set(names.values).count
        return staysDistinct ? shortened : self
    }

    /// Returns the members whose recorded name, display name or ID is `text`.
    package func members(called text: String) -> [MemberID] {
        members.filter { member in names[member] == text || self[member] == text || "\(member)" == text }
    }

    /// Returns the members' names, separated by spaces.
    func list(_ members: [MemberID]) -> String { members.map { self[$0] }.joined(separator: " ") }

    /// Like `list`, but in display order. Members that aren't in the traces come last.
    func sortedList(_ unsorted: [MemberID]) -> String {
        let known = members.filter(unsorted.contains)
        let unknown = unsorted.filter { !members.contains($0) }
        return list(known + unknown)
    }

    /// Returns a CSS class that identifies the member's column in an SVG, such as "lane-n3".
    func laneClass(_ member: MemberID) -> String {
        var className = "lane-"
        for character in self[member].lowercased() {
            let isAlphanumeric = character.isASCII && (character.isLetter || character.isNumber)
            className.append(isAlphanumeric ? character : "_")
        }
        return className
    }
}
