// AutoTLS.swift: generates self-signed certificates for `--auto-tls` and `--peer-auto-tls`.
//
// These flags encrypt traffic without the operator having to provide certificates. The member creates its own the first
// time it needs them, and reuses them after a restart:
//
//     <data-dir>/fixtures/client/cert.pem and key.pem       --auto-tls
//     <data-dir>/fixtures/peer/cert.pem and key.pem         --peer-auto-tls
//
// This stops eavesdropping, but it doesn't authenticate anyone. No certificate authority (CA) has signed the
// certificates, so members have to accept any certificate from each other. An attacker who can reach the peer port or
// redirect connections can still impersonate a member. Use CA-signed certificates where that matters.
//
// READ NEXT  FileDescriptorBudget.swift

internal import Disk
internal import EventLoop
internal import Files
internal import Membership
internal import ServerSettings
package import TLS

extension Settings {
    /// Points the settings at self-signed certificates where the flags ask for them, creating any that are missing. As
    /// in etcd, a certificate that the operator has configured takes precedence.
    mutating func configureAutoTLS(_ log: ServerLog) throws(StartupError) {
        if autoTLS, certificate.isEmpty, key.isEmpty {
            let paths = try selfSignedFiles(in: "client", for: listenClients, log)
            certificate = paths.certificate
            key = paths.key
        }
        if peerTLS.isAutomatic, peerTLS.certificate.isEmpty, peerTLS.key.isEmpty {
            if peerTLS.clientCertAuth || !peerTLS.trustedCA.isEmpty {
                log.warn("--peer-client-cert-auth and --peer-trusted-ca-file have no effect with --peer-auto-tls")
            }

            // Without a CA there's nothing to verify peers against, so drop the other peer TLS settings.
            peerTLS = PeerTLS()
            let paths = try selfSignedFiles(in: "peer", for: listenPeers, log)
            peerTLS.certificate = paths.certificate
            peerTLS.key = paths.key
            peerTLS.acceptsAnyMember = true
        }
    }

    private func selfSignedFiles(
        in subdirectory: String, for urls: [MemberURL], _ log: ServerLog
    ) throws(StartupError) -> (certificate: String, key: String) {
        guard selfSignedYears > 0 else {
            throw StartupError(
                "--self-signed-cert-validity: selfSignedCertValidity is invalid,it should be greater than 0")
        }
        do {
            return try SelfSigned.files(
                in: joinPath(directory, "fixtures/" + subdirectory), hosts: urls.map(\.host),
                years: Int(selfSignedYears), log)
        } catch { throw StartupError("\(error)") }
    }
}

extension SelfSigned {
    /// Returns the paths of the certificate and key in `directoryPath`, generating a new pair unless both exist.
    package static func files(
        in directoryPath: String, hosts: [String], years: Int, _ log: ServerLog
    ) throws -> (certificate: String, key: String) {
        let files = (certificate: joinPath(directoryPath, "cert.pem"), key: joinPath(directoryPath, "key.pem"))
        let disk = FileSystem()
        if try disk.status(of: files.certificate) != nil, try disk.status(of: files.key) != nil { return files }
        try disk.createDirectories(directoryPath)

        // A crash must not leave a partial file, or a certificate that doesn't match the key. So we delete any old
        // certificate, write both files under temporary names, and rename the certificate last. Until that rename, a
        // restart finds no certificate and starts over.
        if try disk.status(of: files.certificate) != nil { try disk.remove(files.certificate) }
        let temporary = (certificate: files.certificate + ".tmp", key: files.key + ".tmp")
        try write(
            certificate: temporary.certificate, key: temporary.key, hosts: hosts,
            now: Int(EventLoop.calendarSeconds), validityYears: years)
        for (temporaryPath, path) in [(temporary.key, files.key), (temporary.certificate, files.certificate)] {
            try disk.open(temporaryPath, .writing).sync()
            try disk.rename(temporaryPath, to: path)
            try disk.syncDirectory(directoryPath)
        }
        log.warn("automatically generate certificates") { $0.text("path", files.certificate) }
        return files
    }
}
