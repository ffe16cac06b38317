// HandshakeTests.swift: handshakes between two sessions in memory, and all reasons for which one side may reject the
// other.

import Bytes
import Foundation
import TLS
import TestSupport
import Testing

/// The two ends of a connection, without a network.
final class Connection {
    var client: TLSSession
    var server: TLSSession
    /// What each side has received and decrypted.
    var clientPlaintext = ByteBuffer()
    var serverPlaintext = ByteBuffer()
    /// Each side's first error. A side that has failed gets no more input.
    var clientError: TLSError?
    var serverError: TLSError?
    var exchangedBytes = 0

    init(_ client: TLSContext, _ server: TLSContext, host: String = "server.test") throws {
        self.client = try client.makeSession(host: host)
        self.server = try server.makeSession()
    }

    /// Passes bytes between the two sessions, at most `chunk` at a time, until neither of them has output.
    func run(chunk: Int = .max) {
        var toServer = ByteBuffer()
        var toClient = ByteBuffer()
        // Empty input prompts the client to send its ClientHello.
        do throws(TLSError) { try client.receive(ByteView(), plaintext: &clientPlaintext, output: &toServer) } catch {
            clientError = error
        }
        while !toServer.isEmpty || !toClient.isEmpty {
            exchangedBytes += toServer.count + toClient.count
            var reply = ByteBuffer()
            while !toServer.isEmpty {
                let part = ByteSlice(copying: toServer.view.prefix(min(chunk, toServer.count)))
                toServer.consume(part.count)
                guard serverError == nil else { continue }
                do { try server.receive(part.view, plaintext: &serverPlaintext, output: &reply) } catch {
                    serverError = error
                }
            }
            toClient.append(reply.view)
            while !toClient.isEmpty {
                let part = ByteSlice(copying: toClient.view.prefix(min(chunk, toClient.count)))
                toClient.consume(part.count)
                guard clientError == nil else { continue }
                do { try client.receive(part.view, plaintext: &clientPlaintext, output: &toServer) } catch {
                    clientError = error
                }
            }
        }
    }
}

@Suite("TLS handshakes", .needsOtherPrograms)
struct HandshakeTests {
    let authority: CertificateAuthority

    init() throws {
        authority = try CertificateAuthority()
        try authority.issue("server", commonName: "server", alternatives: "DNS:server.test,IP:127.0.0.1")
        try authority.issue("client", commonName: "alice", alternatives: "DNS:alice.test")
    }

    /// The certificate and key issued as `name`, with the test CA and an optional revocation list.
    func files(_ name: String, crl: String = "") -> TLSFiles {
        TLSFiles(
            certificate: authority.path("\(name).pem"), key: authority.path("\(name).key"),
            trustedCA: authority.path("ca.pem"), revocationList: crl)
    }

    func serverContext(_ rules: TLSPolicy = TLSPolicy(), name: String = "server", crl: String = "") throws -> TLSContext
    {
        try TLSContext(.server, files: files(name, crl: crl), rules: rules)
    }

    /// A client that trusts the test CA. It only presents a certificate if `name` is given.
    func clientContext(_ rules: TLSPolicy = TLSPolicy(), name: String? = nil) throws -> TLSContext {
        try TLSContext(
            .client, files: name.map { files($0) } ?? TLSFiles(trustedCA: authority.path("ca.pem")), rules: rules)
    }

    @Test("the handshake succeeds even if the bytes arrive in small pieces", arguments: [Int.max, 1, 7, 1000])
    func handshakeInSmallChunks(chunk: Int) throws {
        let connection = try Connection(clientContext(), serverContext())
        connection.run(chunk: chunk)
        #expect(connection.client.state == .open && connection.server.state == .open)
        #expect(connection.client.version == "TLSv1.3" && connection.client.applicationProtocol == "h2")
        #expect(connection.server.applicationProtocol == "h2" && connection.server.serverName == "server.test")
        #expect(connection.client.peerCertificate?.alternativeNames == ["server.test", "127.0.0.1"])

        let text = ByteSlice((0..<200_000).map { UInt8(truncatingIfNeeded: $0) })
        var wire = ByteBuffer()
        try connection.client.send(text.view, output: &wire)
        // 0x17 is the TLS record type for application data.
        #expect(wire.count > text.count && wire.view.firstIndex(of: 0x17) == 0)
        var reply = ByteBuffer()
        while !wire.isEmpty {
            // There's far more data than in the handshake, so use larger pieces.
            let part = ByteSlice(copying: wire.view.prefix(min(chunk == .max ? wire.count : chunk * 97, wire.count)))
            wire.consume(part.count)
            try connection.server.receive(part.view, plaintext: &connection.serverPlaintext, output: &reply)
        }
        #expect(connection.serverPlaintext.slice() == text)

        connection.server.close(output: &reply)
        try connection.client.receive(reply.view, plaintext: &connection.clientPlaintext, output: &wire)
        #expect(connection.client.state == .closed)
    }

    @Test("an IP address is checked like a host name")
    func ipAddressIsVerified() throws {
        var connection = try Connection(clientContext(), serverContext(), host: "127.0.0.1")
        connection.run()
        #expect(connection.client.state == .open)
        connection = try Connection(clientContext(), serverContext(), host: "127.0.0.2")
        connection.run()
        #expect(connection.clientError?.kind == .refusedPeer)
        #expect(connection.clientError?.description.contains("SAN (it has server.test, 127.0.0.1)") == true)
        #expect(connection.serverError?.kind == .refusedByPeer, "\(String(describing: connection.serverError))")
    }

    @Test("the handshake falls back to TLS 1.2, and fails on both sides if they share no version")
    func versionNegotiation() throws {
        var old = TLSPolicy()
        old.maximumVersion = .tls12
        old.cipherSuites = ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]
        var connection = try Connection(clientContext(), serverContext(old))
        connection.run()
        #expect(connection.client.version == "TLSv1.2" && connection.client.state == .open)

        var new = TLSPolicy()
        new.minimumVersion = .tls13
        connection = try Connection(clientContext(old), serverContext(new))
        connection.run()
        #expect(connection.serverError?.kind == .nothingInCommon)
        #expect(connection.clientError?.kind == .nothingInCommon)
    }

    @Test("invalid settings are rejected with etcd's messages")
    func badSettings() {
        func rejection(_ change: (inout TLSPolicy) -> Void) -> String {
            var rules = TLSPolicy()
            change(&rules)
            do {
                _ = try serverContext(rules)
                return "accepted"
            } catch let error as TLSError { return error.description } catch { return "\(error)" }
        }
        #expect(rejection { $0.cipherSuites = ["FOO"] } == "unexpected TLS cipher suite \"FOO\"")
        #expect(
            rejection {
                $0.minimumVersion = .tls13
                $0.cipherSuites = ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]
            } == "cipher suites cannot be configured when only TLS1.3 is enabled")
        #expect(
            rejection {
                $0.minimumVersion = .tls13
                $0.maximumVersion = .tls12
            } == "min version (TLS1.3) is greater than max version (TLS1.2)")
        #expect(
            rejection {
                $0.maximumVersion = .tls12
                $0.cipherSuites = ["TLS_RSA_WITH_RC4_128_SHA", "TLS_AES_128_GCM_SHA256"]
            }.contains("supports none of the cipher suites"))
    }

    @Test("missing, untrusted, expired, revoked or wrongly named client certificates are rejected")
    func clientCertificateChecks() throws {
        var required = TLSPolicy()
        required.clientCertificate = .required
        var alert = ""
        /// Runs a handshake and returns the server's error or "open". Leaves the client's error in `alert`.
        func outcome(_ rules: TLSPolicy, client name: String?, crl: String = "", usesTLS12: Bool = false) throws
            -> String
        {
            var clientSide = TLSPolicy()
            if usesTLS12 { clientSide.maximumVersion = .tls12 }
            let connection = try Connection(clientContext(clientSide, name: name), serverContext(rules, crl: crl))
            connection.run()
            // In TLS 1.3, a client is rejected only after its own part of the handshake is complete. No plaintext has
            // been exchanged by then.
            if connection.serverError != nil {
                #expect(connection.clientError != nil && connection.server.state == .failed)
                alert = connection.clientError?.description ?? ""
                let isMissing = alert.contains("we sent none")
                #expect(isMissing == (name == nil), "\(String(describing: connection.clientError))")
            }
            return connection.serverError?.description ?? "open"
        }
        #expect(try outcome(required, client: "client") == "open")
        #expect(try outcome(required, client: nil).contains("--trusted-ca-file"))
        #expect(try outcome(required, client: nil, usesTLS12: true).contains("sent no certificate"))
        var optional = required
        optional.clientCertificate = .optional
        #expect(try outcome(optional, client: nil) == "open")

        var named = required
        named.allowedCommonNames = ["bob", "alice"]
        #expect(try outcome(named, client: "client") == "open")
        try authority.issue("several", commonName: "bob/CN=alice")
        #expect(try outcome(named, client: "several") == "open")
        named.allowedCommonNames = ["bob"]
        #expect(
            try outcome(named, client: "several").contains("common name of certificate \"alice\""),
            "the last one counts")
        #expect(try outcome(named, client: "client").contains("common name of certificate \"alice\""))
        #expect(alert.contains("a common name or use that it does not allow"))
        #expect(alert.contains("remote error: tls: bad certificate"))

        var hosts = required
        hosts.allowedHostNames = ["alice.test"]
        #expect(try outcome(hosts, client: "client") == "open")
        hosts.allowedHostNames = ["bob.test"]
        #expect(try outcome(hosts, client: "client", usesTLS12: true).contains("not valid for any of the hosts"))

        try authority.issue("late", commonName: "late", days: 0)
        #expect(try outcome(required, client: "late").contains("expired"))
        let stranger = try CertificateAuthority()
        try stranger.issue("client", commonName: "alice")
        for name in ["client.pem", "client.key"] {
            try FileManager.default.copyItem(atPath: stranger.path(name), toPath: authority.path("stranger-" + name))
        }
        #expect(try outcome(required, client: "stranger-client").contains("no CA in the trusted CA file"))

        try authority.revoke("client")
        #expect(try outcome(required, client: "client", crl: authority.path("crl.pem")).contains("revoked"))
        try authority.openssl("crl -in crl.pem -outform DER -out crl.der")
        // The client's certificate was the second one issued, so its serial number is 102, or 66 in hex.
        #expect(try outcome(required, client: "client", crl: authority.path("crl.der")).contains("serial 66 revoked"))
    }

    @Test("if the trusted CA has the right name but another key, the server says so")
    func replacedAuthority() throws {
        let replacement = try CertificateAuthority()
        try replacement.issue("client", commonName: "alice", namesKeyOfCA: false)
        let clientSide = TLSFiles(
            certificate: replacement.path("client.pem"), key: replacement.path("client.key"),
            trustedCA: authority.path("ca.pem"))
        var required = TLSPolicy()
        required.clientCertificate = .required
        let connection = try Connection(
            TLSContext(.client, files: clientSide, rules: TLSPolicy()), serverContext(required))
        connection.run()
        #expect(connection.serverError?.description.contains("one has the right name: its key is different") == true)
        #expect(connection.clientError?.description.contains("does not trust the CA") == true)
    }

    @Test("a client that skips verification accepts every server")
    func skippingVerification() throws {
        var rules = TLSPolicy()
        rules.skipsVerification = true
        let stranger = try TLSContext(.client, files: TLSFiles(), rules: rules)
        let connection = try Connection(stranger, serverContext(), host: "somebody.else")
        connection.run()
        #expect(connection.client.state == .open)
    }

    @Test(
        "plain HTTP and other protocols are recognized and cause different errors",
        arguments: [("GET / HTTP/1.1\r\nHost: x\r\n\r\n", true), ("SSH-2.0-OpenSSH_9.2\r\n", false)])
    func notTLS(text: String, isHTTP: Bool) throws {
        let session = try serverContext().makeSession()
        let bytes = ByteSlice(utf8: text)
        var plaintext = ByteBuffer()
        var output = ByteBuffer()
        do throws(TLSError) {
            try session.receive(bytes.view, plaintext: &plaintext, output: &output)
            Issue.record("accepted")
        } catch {
            #expect(error.kind == (isHTTP ? .plainHTTP : .notTLS), "\(error)")
        }
    }

    @Test("random bytes before or after the handshake are never accepted as data", arguments: 0..<100)
    func randomBytesYieldNoPlaintext(seed: UInt64) throws {
        var generator = SystemRandomNumberGenerator()
        let connection = try Connection(clientContext(), serverContext())
        // Half the runs send the noise after the handshake, and half in place of it.
        if seed % 2 == 0 { connection.run() }
        let bytes = ByteSlice((0..<300).map { _ in UInt8.random(in: 0...255, using: &generator) })
        var output = ByteBuffer()
        try? connection.server.receive(bytes.view, plaintext: &connection.serverPlaintext, output: &output)
        #expect(connection.server.state != .open || connection.serverPlaintext.isEmpty)
        #expect(output.count < 1000)
    }

    @Test("TLS-T3: sending before the end of the handshake stops the process")
    func sendingBeforeHandshakeTraps() async {
        await #expect(processExitsWith: .failure) {
            let directory = try CertificateAuthority()
            let context = try TLSContext(.client, files: TLSFiles(trustedCA: directory.path("ca.pem")))
            let session = try context.makeSession(host: "x")
            var output = ByteBuffer()
            try session.send(ByteView("x"), output: &output)
        }
    }
}
