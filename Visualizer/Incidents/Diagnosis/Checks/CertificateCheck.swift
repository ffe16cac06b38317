// CertificateAndClockChecks.swift: certificates and clocks, where the member that complains is often not the one at fault.
//
// A failed TLS handshake is logged on both sides, and only one of them knows the reason:
//
//     the side that checks      x509: certificate has expired          the OTHER side has the bad certificate
//     the side that is checked  remote error: tls: bad certificate     its OWN certificate was rejected
//
// Handshakes that merely end early, with EOF or a reset, come from restarts and health checks. They are no finding.
//
// READ NEXT  QuotaChecks.swift

import Catalogue
import Evidence

private struct Certificate: Hashable, Comparable {
    enum Kind: String { case client, peer, server }

    let kind: Kind
    let holder: String

    static func < (left: Certificate, right: Certificate) -> Bool {
        (left.kind.rawValue, left.holder) < (right.kind.rawValue, right.holder)
    }
}

extension Diagnosis {
    func findBadCertificates() {
        let told = evidence[.output].mentioning("x509: ").filter {
            $0["command"]?.containsAny("etcdctl") == true || $0["target"] != nil
        }
        let facts = (evidence[.rejected] + evidence[.peerFailed]).sortedByTime
            .mentioning("x509: ", " certificate", "does not match any of")
        let groups = (facts + told).grouped(by: rejectedCertificate(in:))
        // A member that trusts the wrong authority rejects all others, but each of them has only this one accuser.
        let accusers = { (facts: [Fact]) in facts.filter { !$0.mentions(["remote error"]) }.members.count }
        let peers = groups.filter { $0.key.kind == .peer }
        let most = peers.map { accusers($0.facts) }.max() ?? 0
        for (certificate, facts) in groups where facts.count > 1 {
            if certificate.kind == .peer, accusers(facts) < most { continue }
            // A client that gives up on a member with a bad certificate is part of the same story.
            if certificate.kind == .server, isExplained(facts[0]) { continue }
            reportCertificate(certificate.kind, of: certificate.holder, facts)
        }
    }

    private func rejectedCertificate(in fact: Fact) -> Certificate? {
        let isOwn = fact.mentions(["remote error"])
        if fact.kind == .output { return isOwn ? nil : Certificate(kind: .server, holder: "the members") }
        if fact.kind == .peerFailed { return Certificate(kind: .peer, holder: isOwn ? fact.member : peer(of: fact)) }
        let remote = evidence.name(of: (fact["remote-addr"] ?? "").host)
        // 3.4 does not say on which port it rejected the connection.
        let isPeer =
            fact.mentions(["on peer endpoint"])
            || (!fact.mentions(["on client endpoint"]) && evidence.members.contains(remote))
        if isOwn { return Certificate(kind: isPeer ? .peer : .server, holder: fact.member) }
        return remote.isEmpty ? nil : Certificate(kind: isPeer ? .peer : .client, holder: remote)
    }

    private func reportCertificate(_ kind: Certificate.Kind, of holder: String, _ facts: [Fact]) {
        // Of the entries that match, the first one is the most specific.
        let entries = Catalogue.ranked.filter { $0.name.hasPrefix("certificate-") }
        guard let entry = entries.first(where: { entry in facts.contains { $0.entry === entry } }),
            entry.subjectPlaceholder == "certificate"
        else { return }
        let reasons = facts.filter { $0.entry === entry }
        let others = facts.filter { $0.entry !== entry }
        let checkers = facts.filter { $0.kind != .output && !$0.mentions(["remote error"]) }.members
        let rejecting = !checkers.isEmpty ? checkers.asEnglishList : kind == .peer ? "the other members" : "its clients"
        let detail = reasons.lazy.compactMap { $0.error.text(after: "x509: ", until: "\")") }.first.map { ": \($0)" }
        let files = files(kind, of: holder, checkedBy: checkers.first)
        let since = evidence[.peerActive].between(facts[facts.count - 1].time, .infinity)
        report(
            Finding(
                entry.title(["certificate": "The \(kind.rawValue) certificate of \(holder)"]), about: [holder],
                story:
                    "Since \(facts[0].timeOfDay), it has been rejected by \(rejecting)\(detail ?? ""). \(entry.meaning)",
                innocent: "The network.", clues: [reasons, others],
                .stated("The failed handshakes give this reason."),
                against: since.filter { peer(of: $0) == holder },
                missing: kind == .peer ? clusterOverview.missingEvidence : [],
                steps: steps(of: entry).map { $0.fillingPlaceholders { files[$0] } }, entry: entry))
    }

    /// The values for the placeholders of a command that checks this certificate.
    private func files(_ kind: Certificate.Kind, of holder: String, checkedBy checker: String?) -> [String: String] {
        let typed = { (flag: String) in
            self.evidence[.command].reversed().lazy.compactMap { $0.message.value(ofFlag: flag) }.first
        }
        let owner = evidence.members.contains(holder) || kind == .peer ? holder : evidence.members.first ?? ""
        let own =
            kind == .client ? typed("--cert") : evidence.certificateFile("cert", of: owner, forPeers: kind == .peer)
        let authority = checker.map { evidence.certificateFile("trusted-ca", of: $0, forPeers: kind == .peer) }
        return ["FILE": own, "CERT": own, "CA": authority ?? typed("--cacert")].compactMapValues { $0 }
    }

    /// A member reports a drift only if its own clock is ahead. The member that complains about all others
    /// is therefore the one that is wrong.
    func findClockDrift() {
        let facts = evidence[.clockDrift]
        guard let first = facts.first else { return }
        let ahead = facts.members
        let behind = Set(facts.map(peer(of:))).sorted()
        let isAhead = ahead.count <= behind.count
        let (odd, direction) = isAhead ? (ahead, "ahead") : (behind, "behind")
        // Early releases of 3.4 exchange these two fields.
        let drift = (first.duration("clock-drift") > 1 ? first.duration("clock-drift") : first.duration("rtt"))
            .asDuration
        report(
            Finding(
                "The clock on \(odd.asEnglishList) is \(drift) \(direction)", about: odd,
                story:
                    "The clock on \(ahead.asEnglishList) is \(drift) ahead of \(behind.asEnglishList). Only the member that is "
                    + "ahead logs the warning, which names its peer. Allow for the offset when you compare their logs.",
                innocent:
                    "\((isAhead ? behind : ahead).asEnglishList). Clock drift doesn't affect elections or data.",
                clues: [facts],
                .inferred("This explanation requires the fewest clocks to be wrong."),
                missing: ahead.count == behind.count ? ["a third clock to break the tie"] : [],
                steps: [
                    .text("Fix time synchronization (NTP) on \(odd.asEnglishList):"),
                    .command("timedatectl; chronyc tracking"),
                ]))
    }
}
