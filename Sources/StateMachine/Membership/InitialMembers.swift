// InitialMembers.swift: parsing and validating a new cluster's member list.
//
//     --initial-cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380
//                       ------------------------ one item per peer URL; a member with two URLs has two items
//
// The server reads this list the first time it starts, and the tools read it when they restore a snapshot. Each member
// derives the cluster ID and all the member IDs from it (Bootstrap.swift), so a typo on one machine could put that
// member in a cluster of its own. The checks here catch the common errors. Their messages start with etcd's wording and
// go on to suggest a fix.
//
// READ NEXT  Bootstrap.swift
// SHOWN BY  InitialClusterTests

internal import Bytes

/// Explains why an `--initial-cluster` list is invalid.
package struct InitialMembersError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

extension Bootstrap.InitialMember {
    /// Parses the value of `--initial-cluster`. Items that share a name become one member with several peer URLs.
    package static func list(_ text: String) throws(InitialMembersError) -> [Bootstrap.InitialMember] {
        var members: [Bootstrap.InitialMember] = []
        for item in text.split(separator: ",").map(\.trimmingWhitespace) where !item.isEmpty {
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
            if let index = members.firstIndex(where: { $0.name.exact == words[0].exact }) {
                members[index].peerURLs.append(url)
            } else {
                members.append(Bootstrap.InitialMember(name: String(words[0]), peerURLs: [url]))
            }
        }
        return members
    }

    /// Suggests a replacement for an item that has no `=`.
    private static func correction(of item: String) -> String {
        let parts = item.split(separator: ":", maxSplits: 1)
        let meaning = ", where NAME is the --name of the member at that URL"

        // Guess what the operator meant from what follows the first colon. The item could be just a name ("m1"), just a
        // URL ("http://a:2380"), both with the wrong separator ("m1:http://a:2380"), or a host and port ("a:2380").
        guard parts.count == 2 else { return "\(item)=http://ADDRESS:2380, with the address of \(item)" }
        if parts[1].hasPrefix("//") { return "NAME=\(item)\(meaning)" }
        return parts[1].hasPrefix("http") ? "\(parts[0])=\(parts[1])" : "NAME=http://\(item)\(meaning)"
    }

    /// Suggests a replacement for an item with an invalid URL by fixing the scheme and dropping any path. Returns an
    /// empty string if the result would still be invalid.
    private static func hint(for name: Substring, _ url: Substring) -> String {
        let scheme = url.hasPrefix("https:") ? "https" : "http"
        let address = url.split(separator: "/").first { !$0.hasSuffix(":") } ?? "ADDRESS:2380"
        let corrected = "\(scheme)://\(address)"
        return (try? MemberURL(corrected)) == nil ? "" : ". Write \(name)=\(corrected)"
    }

    /// Returns the member called `name`, or throws if it isn't listed.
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

    /// Throws if any peer URL is listed more than once.
    package static func checkDistinct(_ members: [Bootstrap.InitialMember]) throws(InitialMembersError) {
        let urls = members.flatMap(\.peerURLs)
        guard Set(urls.exact).count == urls.count else {
            let list = members.flatMap { member in member.peerURLs.map { "\(member.name)=\($0)" } }
            throw InitialMembersError(
                "initial cluster \(list.joined(separator: ",")) has duplicate url. Each member needs its own URL")
        }
    }

    /// Throws unless the peer URLs listed for this member match the ones it advertises. `isSame` compares two URLs.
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
