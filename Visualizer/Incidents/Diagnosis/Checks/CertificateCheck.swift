// CertificateCheck.swift: working out whose TLS certificate is being rejected.
//
// Both sides log a failed TLS handshake, so the member that complains often isn't the one at fault. The error tells us
// which side we're looking at, and only the verifier knows the reason:
//
//     the verifier logs     x509: certificate has expired          the other side's certificate is bad
//     the holder logs       remote error: tls: bad certificate     its own certificate was rejected
//
// We group the errors by the certificate they're about. Handshakes that just end early, with EOF or a reset, come from
// restarts and health checks, so we ignore them.
//
// READ NEXT  ClockDriftCheck.swift

import Drawing
import Evidence
import KnownMessages

private struct Certificate: Hashable, Comparable {
    /// A member presents a peer certificate to other members, and a server certificate to clients.
    enum Kind: String { case client, peer, server }

    let kind: Kind
    /// Who presented it: usually a member's name or a client's host.
    let holder: String

    static func < (left: Certificate, right: Certificate) -> Bool {
        (left.kind.rawValue, left.holder) < (right.kind.rawValue, right.holder)
    }
}

extension Diagnosis {
    /// Reports the certificates that were rejected more than once.
    func findBadCertificates() {
        // Terminal output can come from any program. Keep what's from etcdctl or the Go client, which logs a target.
        let clientErrors = evidence[.output].mentioning("x509: ").filter {
            $0["command"]?.containsAny("etcdctl") == true || $0["target"] != nil
        }
        let memberErrors = (evidence[.rejected] + evidence[.peerFailed]).sortedByTime
            .mentioning("x509: ", " certificate", "does not match any of")
        let errorsByCertificate = (memberErrors + clientErrors).grouped(by: rejectedCertificate(in:))

        // A member that trusts the wrong CA rejects all its peers' certificates, but nobody else does. To avoid blaming
        // those, we only report the peer certificates that the most members rejected.
        let peerGroups = errorsByCertificate.filter { $0.key.kind == .peer }
        let maxVerifierCount = peerGroups.map { verifiers(in: $0.events).count }.max() ?? 0

        for (certificate, errors) in errorsByCertificate where errors.count > 1 {
            if certificate.kind == .peer, verifiers(in: errors).count < maxVerifierCount { continue }

            // Clients that reject a member during a fault we've already reported are part of the same incident.
            if certificate.kind == .server, isExplained(errors[0]) { continue }
            reportRejection(of: certificate, errors: errors)
        }
    }

    /// The members that rejected someone else's certificate in these errors.
    private func verifiers(in errors: [LoggedEvent]) -> [String] {
        errors.filter { $0.kind != .output && !$0.isRemoteTLSError }.members
    }

    /// The certificate that a handshake error is about, or nil if we can't tell who holds it.
    private func rejectedCertificate(in error: LoggedEvent) -> Certificate? {
        let isLoggedByHolder = error.isRemoteTLSError

        // An outgoing connection failed, from a client or from a member to its peer.
        if error.kind == .output { return isLoggedByHolder ? nil : Certificate(kind: .server, holder: "the members") }
        if error.kind == .peerFailed {
            return Certificate(kind: .peer, holder: isLoggedByHolder ? error.member : peer(of: error))
        }

        // An incoming connection failed. etcd 3.4 doesn't log on which port, so then we go by the remote address.
        let remote = evidence.name(of: (error["remote-addr"] ?? "").host)
        let isFromPeer =
            error.mentions(["on peer endpoint"])
            || (!error.mentions(["on client endpoint"]) && evidence.members.contains(remote))
        if isLoggedByHolder { return Certificate(kind: isFromPeer ? .peer : .server, holder: error.member) }
        guard !remote.isEmpty else { return nil }
        return Certificate(kind: isFromPeer ? .peer : .client, holder: remote)
    }

    private func reportRejection(of certificate: Certificate, errors: [LoggedEvent]) {
        // The errors can match several catalog entries. The highest-ranked one gives the most specific reason.
        let entries = KnownMessages.ranked.filter { $0.name.hasPrefix("certificate-") }
        let bestEntry = entries.first { entry in errors.contains { $0.entry === entry } }
        guard let entry = bestEntry, entry.subjectPlaceholder == "certificate" else { return }
        let specificErrors = errors.filter { $0.entry === entry }
        let otherErrors = errors.filter { $0.entry !== entry }

        let verifiers = verifiers(in: errors)
        let presumedVerifiers = certificate.kind == .peer ? "the other members" : "its clients"
        let rejectedBy = verifiers.isEmpty ? presumedVerifiers : verifiers.asEnglishList
        var summary = "Since \(errors[0].timeOfDay), it has been rejected by \(rejectedBy)"
        let reasons = specificErrors.lazy.compactMap { $0.error.text(after: "x509: ", until: "\")") }
        if let reason = reasons.first { summary += ": \(reason)" }

        let paths = placeholderPaths(for: certificate, verifier: verifiers.first)
        let laterConnections = evidence[.peerActive].between(errors[errors.count - 1].time, .infinity)
        report(
            Finding(
                entry.title(["certificate": "The \(certificate.kind.rawValue) certificate of \(certificate.holder)"]),
                about: [certificate.holder],
                explanation: "\(summary). \(entry.meaning)",
                notAtFault: "The network.",
                citations: [specificErrors, otherErrors],
                basis: .stated("The failed handshakes give this reason."),
                counterevidence: laterConnections.filter { peer(of: $0) == certificate.holder },
                missingEvidence: certificate.kind == .peer ? clusterOverview.missingEvidence : [],
                steps: entry.advice.map { step in step.fillingPlaceholders { paths[$0] } },
                entry: entry))
    }

    /// The paths of the certificate and of the CA it was verified against, by their placeholders in the advice.
    private func placeholderPaths(for certificate: Certificate, verifier: String?) -> [String: String] {
        let isPeer = certificate.kind == .peer
        var paths: [String: String] = [:]

        if certificate.kind == .client {
            paths["CERT"] = lastCommandArgument(after: "--cert")
        } else {
            // If we don't know which member a client rejected, use the first one's path.
            let isHolderKnown = isPeer || evidence.members.contains(certificate.holder)
            let member = isHolderKnown ? certificate.holder : (evidence.members.first ?? "")
            paths["CERT"] = evidence.certificateFile("cert", of: member, forPeers: isPeer)
        }
        paths["FILE"] = paths["CERT"]

        if let verifier {
            paths["CA"] = evidence.certificateFile("trusted-ca", of: verifier, forPeers: isPeer)
        } else {
            paths["CA"] = lastCommandArgument(after: "--cacert")
        }
        return paths
    }

    /// The value that the operator most recently passed for this flag in a terminal.
    private func lastCommandArgument(after flag: String) -> String? {
        evidence[.command].reversed().lazy.compactMap { $0.message.argument(after: flag) }.first
    }
}

extension LoggedEvent {
    /// Whether the line says that the other side aborted the TLS handshake.
    var isRemoteTLSError: Bool { mentions(["remote error"]) }
}
