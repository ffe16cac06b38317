// TLS.swift: a safe wrapper around OpenSSL, with errors that explain how to fix the problem. START HERE.
//
// TLS encrypts a connection and uses certificates to prove who's on the other end. A certificate is trusted if it was
// signed by a trusted certificate authority (CA), either directly or through a chain of intermediate certificates. It's
// only valid for the host names and IP addresses listed as its subject alternative names (SANs).
//
// This module wraps the parts of OpenSSL that the server and its clients need, so they never handle C pointers:
//
//     connections     TLSContext         certificates and configuration shared by a listener's or client's connections
//                     TLSSession         encrypts and decrypts one connection's bytes
//                     PeerVerification   decides whether to accept the other side's certificate
//     certificates    Certificate        reads certificates and keys from PEM files
//                     SelfSigned         generates a certificate for `--auto-tls` and `--peer-auto-tls`
//     other uses      Digest             SHA-1 and SHA-2, for member IDs and snapshots
//                     Signer             signs and verifies authentication tokens (JWTs)
//                     Randomness         random bytes for keys and tokens
//
// READ NEXT  TLSContext.swift
