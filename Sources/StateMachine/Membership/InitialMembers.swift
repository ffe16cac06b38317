// InitialMembers.swift: the list of members with which a new cluster starts.
//
//     --initial-cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380
//                       ------------------------ one item per peer URL; a member with two URLs has two items
//
// The server reads this list at its first start, and the tools when they restore a snapshot. Each member computes the
// IDs of the cluster and of all its members from it (Bootstrap.swift), so with a mistake in the list, a member would
// start in a cluster of its own. The checks here find the usual mistakes. Their messages begin with etcd's words, and
// then say what to type instead.
//
// READ NEXT  Bootstrap.swift
// SHOWN BY  InitialClusterTests

internal import Bytes

/// Why a list of members cannot be used.
package struct InitialMembersError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

extension Bootstrap.InitialMember {
    /// Parses the value of `--initial-cluster`.
    package static func list(_ text: String) throws(InitialMembersError) -> [Bootstrap.InitialMember] {
        var members: [Bootstrap.InitialMember] = []
        for part in text.split(separator: ",") {
            let item = part.drop { $0 == " " }
            let words = item.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard words.count == 2 else {
                throw InitialMembersError(
                    "error setting up initial cluster: \"\(item)\" does not have the form NAME=URL: write "
                        + correction(of: item))
            }
            let url: String
            do throws(MemberURLError) {
                url = try MemberURL(String(words[1])).description
            } catch {
                throw InitialMembersError("error setting up initial cluster: \(error)\(hint(for: words[0], words[1]))")
            }
            if let position = members.firstIndex(where: { $0.name.exact == words[0].exact }) {
                members[position].peerURLs.append(url)
            } else {
                members.append(Bootstrap.InitialMember(name: String(words[0]), peerURLs: [url]))
            }
        }
        return members
    }

    /// What to write instead of an item without `=`.
    private static func correction(of item: Substring) -> String {
        let parts = item.split(separator: ":", maxSplits: 1)
        let meaning = ", where NAME is the --name of the member at that URL"
        guard parts.count == 2 else { return "\(item)=http://ADDRESS:2380, with the address of \(item)" }
        if parts[1].hasPrefix("//") { return "NAME=\(item)\(meaning)" }
        return parts[1].hasPrefix("http") ? "\(parts[0])=\(parts[1])" : "NAME=http://\(item)\(meaning)"
    }

    /// What to write instead of an item whose URL is invalid. Empty if its address is invalid, too.
    private static func hint(for name: Substring, _ url: Substring) -> String {
        let scheme = url.hasPrefix("https:") ? "https" : "http"
        let address = url.split(separator: "/").first { !$0.hasSuffix(":") } ?? "ADDRESS:2380"
        let corrected = "\(scheme)://\(address)"
        return (try? MemberURL(corrected)) == nil ? "" : ". Write \(name)=\(corrected)"
    }

    /// The member called `name`.
    package static func find(
        _ name: String, in members: [Bootstrap.InitialMember]
    ) throws(InitialMembersError) -> Bootstrap.InitialMember {
        if let own = members.first(where: { $0.name.exact == name.exact }) { return own }
        let names = members.map(\.name).joined(separator: ", ")
        throw InitialMembersError(
            "couldn't find local name \"\(name)\" in the initial cluster configuration: --initial-cluster "
                + (members.isEmpty
                    ? "is empty. Remove it to start a cluster of one member, or set it to \(name)=URL"
                    : "has \(names). Set --name to one of them, or add \(name)=URL to the list"))
    }

    /// Throws if two members have the same URL.
    package static func checkDistinct(_ members: [Bootstrap.InitialMember]) throws(InitialMembersError) {
        let urls = members.flatMap(\.peerURLs)
        guard Set(urls.exact).count == urls.count else {
            let list = members.flatMap { member in member.peerURLs.map { "\(member.name)=\($0)" } }
            throw InitialMembersError(
                "initial cluster \(list.joined(separator: ",")) has duplicate url. Each member needs a URL of its own")
        }
    }

    /// Throws unless this member's URLs in the list are those that it advertises. `isSame` compares two URLs.
    package func checkAdvertised(
        _ advertised: [String], isSame: (String, String) -> Bool
    ) throws(InitialMembersError) {
        let advice =
            "Both must have the same URLs, such as --initial-advertise-peer-urls=\(peerURLs.joined(separator: ","))"
        for url in peerURLs where !advertised.contains(where: { isSame($0, url) }) {
            throw InitialMembersError(
                "--initial-cluster has \(name)=\(url) but missing from --initial-advertise-peer-urls="
                    + "\(advertised.joined(separator: ",")). \(advice)")
        }
        for url in advertised where !peerURLs.contains(where: { isSame($0, url) }) {
            throw InitialMembersError(
                "--initial-advertise-peer-urls has \(url) but missing from --initial-cluster="
                    + "\(peerURLs.map { "\(name)=\($0)" }.joined(separator: ",")). \(advice)")
        }
    }
}
