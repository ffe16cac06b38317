// SignatureTests.swift: hashes and signatures, compared with published values and with `openssl`.

import Bytes
import Foundation
import TLS
import TestSupport
import Testing

@Suite("Hashes and signatures")
struct SignatureTests {
    @Test(
        "SHA-1 and SHA-256 match the published test vectors",
        arguments: [
            (Digest.sha1, "a9993e364706816aba3e25717850c26c9cd0d89d"),
            (.sha256, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
        ])
    func digestTestVectors(digest: Digest, hex: String) {
        #expect(digest.of(ByteView("abc")).hex == hex)
        var running = RunningDigest(digest)
        running.update(ByteView("a"))
        running.update(ByteView("bc"))
        #expect(running.finish().hex == hex)
    }

    @Test("HS256 matches the example in RFC 7515, appendix A.1")
    func sharedSecret() throws {
        let key = try #require(
            Data(
                base64Encoded:
                    "AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ+EstJQLr/T+1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAzZr1Z9CAow=="))
        let text = ByteSlice(
            utf8:
                "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFt"
                + "cGxlLmNvbS9pc19yb290Ijp0cnVlfQ")
        let signer = try Signer(.hs256, secret: ByteSlice([UInt8](key)))
        let signature = try #require(signer.sign(text.view))
        #expect(Data(signature.array).base64EncodedString() == "dBjftJeZ4CVP+mB92K27uhbUJU1p1r/wW1gFWFOEjXk=")
        #expect(signer.isValid(signature.view, for: text.view))
        #expect(!signer.isValid(signature.view.prefix(31), for: text.view))

        // Flipping any single bit invalidates the signature.
        for offset in 0..<signature.count {
            for bit in 0..<8 {
                var corrupt = signature.array
                corrupt[offset] ^= 1 << bit
                let changed = ByteSlice(corrupt)
                #expect(!signer.isValid(changed.view, for: text.view))
            }
        }
    }

    static let keyPairMethods = SignatureMethod.allCases.filter { !$0.rawValue.hasPrefix("HS") }

    @Test(
        "a public key verifies a valid signature, but not an altered message or signature", .needsOtherPrograms,
        arguments: SignatureTests.keyPairMethods)
    func keyPairSignsAndVerifies(method: SignatureMethod) throws {
        let authority = try CertificateAuthority()
        switch method {
        case .es256: try authority.openssl("ecparam -name prime256v1 -genkey -noout -out k.pem")
        case .es384: try authority.openssl("ecparam -name secp384r1 -genkey -noout -out k.pem")
        case .es512: try authority.openssl("ecparam -name secp521r1 -genkey -noout -out k.pem")
        case .edDSA: try authority.openssl("genpkey -algorithm ed25519 -out k.pem")
        default: try authority.openssl("genrsa -out k.pem 2048")
        }
        try authority.openssl("pkey -in k.pem -pubout -out p.pem")
        let signer = try Signer(method, privateKey: authority.path("k.pem"))
        let verifier = try Signer(method, publicKey: authority.path("p.pem"))
        let text = ByteSlice("header.payload")
        let signature = try #require(signer.sign(text.view))
        #expect(verifier.isValid(signature.view, for: text.view))
        #expect(!verifier.isValid(signature.view, for: ByteView("header.Payload")))
        try authority.openssl("req -x509 -new -key k.pem -subj /CN=tokens -out c.pem")
        #expect(try Signer(method, publicKey: authority.path("c.pem")).isValid(signature.view, for: text.view))
        // Truncate at the end. One RSA signature in 256 starts with a zero byte and is the same number without it.
        #expect(!verifier.isValid(signature.view.prefix(signature.count - 1), for: text.view))
        #expect(verifier.sign(text.view) == nil)
        if method.rawValue.hasPrefix("ES") {
            // An ECDSA signature is two numbers of the curve's size: 32, 48 or 66 bytes each.
            #expect([64, 96, 132].contains(signature.count))
        } else if method == .rs256 {
            try Data(signature.array).write(to: URL(fileURLWithPath: authority.path("sig")))
            try Data(text.array).write(to: URL(fileURLWithPath: authority.path("text")))
            let reply = try authority.openssl("dgst -sha256 -verify p.pem -signature sig text")
            #expect(reply.contains("Verified OK"))
        }
    }

    @Test("a key of the wrong type is rejected", .needsOtherPrograms)
    func wrongKind() throws {
        let authority = try CertificateAuthority()
        #expect(throws: TLSError.self) { try Signer(.rs256, privateKey: authority.path("ca.key")) }
        #expect(throws: TLSError.self) { try Signer(.es256, secret: "secret") }
        #expect(throws: TLSError.self) { try Signer(.es256, publicKey: authority.path("ca.key")) }
    }

    @Test("random bytes are different each time")
    func randomBytesDiffer() {
        #expect(Randomness.bytes(16) != Randomness.bytes(16))
        #expect(Randomness.bytes(100).count == 100)
    }
}
