// CertificateAuthority.swift: creates certificates for tests with the `openssl` program.
//
// Tests need valid, invalid, expired and revoked certificates. They are created by the program that operators use,
// because our own code should not be tested only against itself.

import Foundation
import TestSupport

/// A temporary directory with a CA and the certificates that it has signed.
final class CertificateAuthority {
    private let directory: TemporaryDirectory
    /// The serial number of the last certificate issued.
    private var serial = 100

    init() throws {
        directory = try TemporaryDirectory()
        try openssl("ecparam -name prime256v1 -genkey -noout -out ca.key")
        try openssl("req -x509 -new -key ca.key -sha256 -days 30 -subj /CN=test-ca -out ca.pem")
    }

    func path(_ name: String) -> String { directory[name] }

    /// Creates `name`.pem and `name`.key. With zero `days`, the certificate has already expired. If `namesKeyOfCA` is
    /// false, it has no authority key identifier, like the certificates that some tools create.
    func issue(
        _ name: String, commonName: String, alternatives: String = "", days: Int = 30, namesKeyOfCA: Bool = true
    ) throws {
        serial += 1
        try openssl("ecparam -name prime256v1 -genkey -noout -out \(name).key")
        try openssl("req -new -key \(name).key -subj /O=test/CN=\(commonName) -out \(name).csr")
        let names = alternatives.isEmpty ? "" : "subjectAltName=\(alternatives)\n"
        let key = namesKeyOfCA ? "" : "authorityKeyIdentifier=none\n"
        try (names + key + "extendedKeyUsage=serverAuth,clientAuth\n")
            .write(toFile: path("\(name).ext"), atomically: true, encoding: .utf8)
        try openssl(
            "x509 -req -in \(name).csr -CA ca.pem -CAkey ca.key -set_serial \(serial) -sha256 -days \(days) "
                + "-extfile \(name).ext -out \(name).pem")
    }

    /// Creates crl.pem, which revokes `name`.
    func revoke(_ name: String) throws {
        let config = """
            [ca]
            default_ca = it
            [it]
            database = index.txt
            default_md = sha256
            default_crl_days = 10
            """
        try config.write(toFile: path("ca.cnf"), atomically: true, encoding: .utf8)
        try "".write(toFile: path("index.txt"), atomically: true, encoding: .utf8)
        try openssl("ca -config ca.cnf -cert ca.pem -keyfile ca.key -revoke \(name).pem")
        try openssl("ca -config ca.cnf -cert ca.pem -keyfile ca.key -gencrl -out crl.pem")
    }

    /// Runs `openssl` in the directory.
    @discardableResult
    func openssl(_ arguments: String) throws -> String {
        try runCommand(["openssl"] + arguments.split(separator: " ").map(String.init), in: directory.url).checked().text
    }
}
