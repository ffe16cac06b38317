// BcryptTests.swift: published hashes, our own hashes, and invalid input.

import Bcrypt
import Bytes
import Testing

@Suite("bcrypt")
struct BcryptTests {
    @Test(
        "published test vectors match their passwords",
        arguments: [
            ("", "$2a$06$DCq7YPn5Rq63x1Lad4cll.TV4S6ytwfsfvkgY8jIucDrjc8deX1s."),
            ("a", "$2a$06$m0CrhHm10qJ3lXRY.5zDGO3rS2KdeeWLuGmsfGlMfOxih58VYVfxe"),
            ("abc", "$2a$06$If6bvum7DFjUnE9p2uDeDu0YHzrHM6tf.iqN8.yx.jNN1ILEf7h0i"),
        ])
    func publishedTestVectors(password: String, stored: String) {
        let right = ByteSlice(utf8: password)
        let wrong = ByteSlice(utf8: password + "x")
        // A hash is a 7-character prefix with the cost, 22 characters of salt and 31 of digest.
        #expect(stored.utf8.count == 60)
        #expect(Bcrypt.matches(right.view, stored: stored))
        #expect(!Bcrypt.matches(wrong.view, stored: stored))
        #expect(Bcrypt.cost(of: stored) == 6)
        // If one character is missing, the hash is rejected.
        for offset in [7, 20, 45, 59] {
            var short = stored
            short.remove(at: short.index(short.startIndex, offsetBy: offset))
            #expect(!Bcrypt.matches(right.view, stored: short))
        }
    }

    @Test("a password matches its own hash, and the hash depends on the salt")
    func roundTrip() throws {
        let firstSalt = ByteSlice([UInt8](repeating: 7, count: 16))
        let secondSalt = ByteSlice([UInt8](repeating: 8, count: 16))
        let first = try #require(Bcrypt.hash(ByteView("secret"), cost: 4, salt: firstSalt.view))
        let second = try #require(Bcrypt.hash(ByteView("secret"), cost: 4, salt: secondSalt.view))
        #expect(first != second && first.hasPrefix("$2a$04$") && first.utf8.count == 60)
        #expect(Bcrypt.matches(ByteView("secret"), stored: first))
        #expect(!Bcrypt.matches(ByteView("Secret"), stored: first))
    }

    @Test("only the first 72 bytes of a password count, however long it is, as in etcd")
    func longPasswords() throws {
        let salt = ByteSlice([UInt8](repeating: 7, count: 16))
        let long = ByteSlice([UInt8](repeating: 65, count: 1 << 20))
        let stored = try #require(Bcrypt.hash(long.view, cost: 4, salt: salt.view))
        #expect(Bcrypt.matches(long.view.prefix(72), stored: stored))
        #expect(!Bcrypt.matches(long.view.prefix(71), stored: stored))
    }

    @Test("Bcrypt-Y2: none of 500 wrong passwords matches")
    func wrongPasswords() throws {
        let salt = ByteSlice([UInt8](repeating: 7, count: 16))
        let stored = try #require(Bcrypt.hash(ByteView("secret"), cost: 4, salt: salt.view))
        for number in 0..<500 {
            let wrong = ByteSlice(utf8: "wrong\(number)")
            #expect(!Bcrypt.matches(wrong.view, stored: stored))
        }
    }

    @Test("invalid costs, salts, passwords and hashes are rejected")
    func invalidInputIsRejected() {
        let salt = ByteSlice([UInt8](repeating: 1, count: 16))
        let withZero = ByteSlice([1, 0, 2])
        // The cost must be 4 to 31, the salt must be 16 bytes, and the password can't contain a zero byte.
        #expect(Bcrypt.hash(ByteView("x"), cost: 3, salt: salt.view) == nil)
        #expect(Bcrypt.hash(ByteView("x"), cost: 32, salt: salt.view) == nil)
        #expect(Bcrypt.hash(ByteView("x"), cost: 4, salt: salt.view.prefix(15)) == nil)
        #expect(Bcrypt.hash(withZero.view, cost: 4, salt: salt.view) == nil)
        for stored in ["", "plain", "$6$rounds$abc", String(repeating: "$", count: 60)] {
            #expect(!Bcrypt.matches(ByteView("x"), stored: stored))
        }
    }
}
