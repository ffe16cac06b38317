// AutoTLS.swift: encryption without certificates from the operator (`--auto-tls` and `--peer-auto-tls`).
//
// A member creates one certificate for its clients and one for the other members, when it starts for the first time:
//
//     <data-dir>/fixtures/client/cert.pem and key.pem       --auto-tls
//     <data-dir>/fixtures/peer/cert.pem and key.pem         --peer-auto-tls
//
// THE PROTECTION IS LIMITED. An attacker who can only listen learns nothing. But no CA has signed the certificates, so
// the members accept any certificate from each other. An attacker who can connect to the peer port, or redirect
// connections, can still pretend to be a member. Use certificates of a CA where that matters.
//
// As in etcd, `--peer-auto-tls` has no effect if there is a certificate for the peer port. Otherwise,
// `--peer-client-cert-auth` and `--peer-trusted-ca-file` have no effect, because no CA has signed these certificates.
//
// READ NEXT  Shutdown.swift

internal import Disk
internal import EventLoop
internal import Files
internal import Membership
internal import ServerSettings
package import TLS

extension Settings {
    /// Uses the member's own certificates where the flags ask for them. Creates those that do not exist.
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
    /// The paths of the certificate and the key in `directoryPath`. Creates them if they do not exist.
    package static func files(
        in directoryPath: String, hosts: [String], years: Int, _ log: ServerLog
    ) throws -> (certificate: String, key: String) {
        let files = (certificate: joinPath(directoryPath, "cert.pem"), key: joinPath(directoryPath, "key.pem"))
        let disk = FileSystem()
        if try disk.status(of: files.certificate) != nil, try disk.status(of: files.key) != nil { return files }
        try disk.createDirectories(directoryPath)

        // The certificate gets its name last, and an old one is removed first, because a crash must not leave half a
        // file, or files that do not belong together.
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
