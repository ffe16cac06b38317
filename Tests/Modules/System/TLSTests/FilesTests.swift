// FilesTests.swift: missing, mismatched, renewed and self-signed certificates.

import Bytes
import Foundation
import Synchronization
import TLS
import TestSupport
import Testing

/// A server context, and what it reports about reloads.
private final class ReloadingContext {
    private final class Reports: Sendable {
        let all = Mutex<[TLSContext.Reload]>([])
    }

    let context: TLSContext
    private let reports = Reports()

    init(_ files: TLSFiles) throws {
        context = try TLSContext(.server, files: files) { [reports] reload in reports.all.withLock { $0.append(reload) }
        }
    }

    /// Refreshes the context, and returns what it reported.
    func refresh(atMilliseconds now: UInt64 = 0) -> [String] {
        reports.all.withLock { $0 = [] }
        context.refresh(at: now * 1_000_000)
        return reports.all.withLock { $0 }.map { reload in
            switch reload {
            case .reloaded: "reloaded"
            case .kept(let error): "kept: \(error.kind)"
            case .refusing(let error): "refusing: \(error.kind)"
            }
        }
    }
}

@Suite("TLS files", .needsOtherPrograms)
struct TLSFilesTests {
    let authority: CertificateAuthority

    init() throws { authority = try CertificateAuthority() }

    /// The error from loading `files` into a server context, or nil if they load.
    func loadError(_ files: TLSFiles) -> TLSError? {
        do throws(TLSError) {
            _ = try TLSContext(.server, files: files)
            return nil
        } catch { return error }
    }

    @Test("missing, swapped, mismatched or encrypted TLS files each get a specific error")
    func invalidFilesAreExplained() throws {
        try authority.issue("a", commonName: "a")
        try authority.issue("b", commonName: "b")
        let pem = authority.path("a.pem")
        let key = authority.path("a.key")
        let missing = try #require(loadError(TLSFiles(certificate: "/nowhere/cert.pem", key: key)))
        #expect(missing.kind == .unreadableFile && missing.description.contains("/nowhere/cert.pem"))
        let swapped = try #require(loadError(TLSFiles(certificate: key, key: pem)))
        #expect(swapped.kind == .malformedFile && swapped.description.contains("is it the key"))
        let mixed = try #require(loadError(TLSFiles(certificate: pem, key: authority.path("b.key"))))
        #expect(
            mixed.kind == .keyMismatch && mixed.description.contains("a.pem") && mixed.description.contains("b.key"))
        try authority.openssl("ec -in a.key -aes256 -passout pass:secret -out locked.key")
        let locked = try #require(loadError(TLSFiles(certificate: pem, key: authority.path("locked.key"))))
        #expect(locked.description.contains("passphrase"))
        let list = try #require(loadError(TLSFiles(certificate: pem, key: key, revocationList: pem)))
        #expect(list.description.contains("revocation list"))
    }

    @Test("a renewed certificate is reloaded, but one that doesn't match the key is reported once a second")
    func certificateIsReloaded() throws {
        try authority.issue("server", commonName: "first", alternatives: "DNS:server.test")
        let files = TLSFiles(certificate: authority.path("server.pem"), key: authority.path("server.key"))
        let server = try ReloadingContext(files)
        #expect(server.refresh() == [])

        // Renew the certificate after a session has been created with the old one.
        let earlierSession = try server.context.makeSession()
        try authority.issue("server", commonName: "second", alternatives: "DNS:server.test")
        #expect(server.refresh() == ["reloaded"])
        #expect(server.context.certificate?.commonName == "second")
        _ = earlierSession

        // For a while, there is a new certificate with the old key.
        try authority.issue("third", commonName: "third")
        try replace(files.certificate, by: "third.pem")
        #expect(server.refresh() == ["kept: keyMismatch"])
        #expect(server.refresh(atMilliseconds: 999) == [])
        #expect(server.refresh(atMilliseconds: 1000) == ["kept: keyMismatch"])
        #expect(server.context.certificate?.commonName == "second")
        try replace(files.key, by: "third.key")
        #expect(server.refresh(atMilliseconds: 1001) == ["reloaded"])
        #expect(server.context.certificate?.commonName == "third")
        #expect(server.refresh(atMilliseconds: 5000) == [])
    }

    @Test("replacing the certificate, key, CA or revocation list triggers a reload")
    func everyFile() throws {
        try authority.issue("server", commonName: "server")
        try authority.issue("client", commonName: "client")
        try authority.revoke("client")
        let files = TLSFiles(
            certificate: authority.path("server.pem"), key: authority.path("server.key"),
            trustedCA: authority.path("ca.pem"), revocationList: authority.path("crl.pem"))
        let server = try ReloadingContext(files)
        for path in [files.certificate, files.key, files.trustedCA, files.revocationList] {
            // The same content in a new file.
            try FileManager.default.copyItem(atPath: path, toPath: authority.path("copy"))
            try replace(path, by: "copy")
            #expect(server.refresh() == ["reloaded"], "\(path)")
        }
        try FileManager.default.removeItem(atPath: files.revocationList)
        #expect(server.refresh() == ["refusing: unreadableFile"])
    }

    /// Moves the file `name` from the CA's directory over the file at `path`.
    func replace(_ path: String, by name: String) throws {
        try FileManager.default.removeItem(atPath: path)
        try FileManager.default.moveItem(atPath: authority.path(name), toPath: path)
    }

    @Test("writing a self-signed certificate to a full disk fails", .needsLinux)
    func selfSignedOnFullDisk() {
        #expect(throws: TLSError.self) {
            try SelfSigned.write(certificate: "/dev/full", key: authority.path("unused.key"), hosts: [], now: 0)
        }
    }

    @Test("a self-signed certificate has the same properties as etcd's, and can be used as its own CA")
    func selfSigned() throws {
        let cert = authority.path("cert.pem")
        let key = authority.path("key.pem")
        let now = Int(Date().timeIntervalSince1970)
        try SelfSigned.write(certificate: cert, key: key, hosts: ["localhost", "10.0.0.1", "::1"], now: now)
        let text = try authority.openssl("x509 -in cert.pem -noout -text")
        #expect(text.contains("O = etcd") && text.contains("secp521r1") && text.contains("ecdsa-with-SHA512"))
        #expect(text.contains("DNS:localhost, IP Address:10.0.0.1, IP Address:0:0:0:0:0:0:0:1"))
        let mode = try FileManager.default.attributesOfItem(atPath: key)[.posixPermissions] as? Int
        #expect(mode == 0o600)
        let certificate = try #require(try Certificate.load(cert).first)
        #expect(certificate.isValid(forHost: "localhost") && certificate.isValid(forHost: "10.0.0.1"))
        #expect(!certificate.isValid(forHost: "etcd.test"))
        #expect(certificate.problem(at: now + 10) == nil)
        #expect(certificate.problem(at: now - 10)?.contains("not valid yet") == true)
        #expect(certificate.problem(at: now + 366 * 86_400)?.contains("expired") == true)
        let server = try TLSContext(.server, files: TLSFiles(certificate: cert, key: key))
        let client = try TLSContext(.client, files: TLSFiles(trustedCA: cert))
        let connection = try Connection(client, server, host: "localhost")
        connection.run()
        #expect(connection.client.state == .open && connection.server.state == .open)
    }
}
