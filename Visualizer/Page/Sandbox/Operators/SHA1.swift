// SHA1.swift: the SHA-1 hash function, as specified in FIPS 180-4.
//
// etcd derives member and cluster IDs from a SHA-1 hash (Bootstrap.swift), and the sandbox should show the same IDs as
// a real cluster. The server and tools use OpenSSL for this, but that isn't available in the browser. Nothing here is
// used for security. The section numbers, constants and the variable names a to e all come from the standard.
//
// SHOWN BY   test_operating_in_browser.py, which compares the IDs with those of etcd
// READ NEXT  InspectionCommands.swift

import Bytes

private let blockBytes = 64
private let wordBytes = 4
private let roundCount = 80

/// Returns the 20-byte digest of a message.
func sha1(_ message: ByteView) -> ByteSlice {
    // Pad the message to whole blocks: a single 1 bit, then zeros, then its length in bits (5.1.1).
    let lengthBytes = 8
    var padded = ByteBuffer()
    padded.append(message)
    padded.append(0x80 as UInt8)
    while padded.count % blockBytes != blockBytes - lengthBytes { padded.append(0 as UInt8) }
    padded.append(bigEndian: 8 * UInt64(message.count))

    // Start from the initial hash value (5.3.1) and mix in one block at a time.
    var state: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0]
    for blockStart in stride(from: 0, to: padded.count, by: blockBytes) {
        let offsets = stride(from: blockStart, to: blockStart + blockBytes, by: wordBytes)
        let block: [UInt32] = offsets.map { padded.view.bigEndian(at: $0) }
        compress(block, into: &state)
    }

    var digest = ByteBuffer()
    for word in state { digest.append(bigEndian: word) }
    return digest.slice()
}

/// Mixes a block of 16 words into the hash state (6.1.2).
private func compress(_ block: [UInt32], into state: inout [UInt32]) {
    // Expand the block into the message schedule, which has one word per round.
    var schedule = block
    for round in block.count..<roundCount {
        var word: UInt32 = 0
        for distance in [3, 8, 14, 16] { word ^= schedule[round - distance] }
        schedule.append(rotateLeft(word, by: 1))
    }

    var a = state[0]
    var b = state[1]
    var c = state[2]
    var d = state[3]
    var e = state[4]
    for round in 0..<roundCount {
        // Each group of 20 rounds has its own logical function (4.1.1) and constant (4.2.1).
        let mixed: UInt32 =
            switch round / 20 {
            case 0: (d ^ (b & (c ^ d))) &+ 0x5A82_7999  // Choice
            case 1: (b ^ c ^ d) &+ 0x6ED9_EBA1  // Parity
            case 2: ((b & c) | (d & (b | c))) &+ 0x8F1B_BCDC  // Majority
            default: (b ^ c ^ d) &+ 0xCA62_C1D6  // Parity
            }
        let next = rotateLeft(a, by: 5) &+ mixed &+ e &+ schedule[round]
        e = d
        d = c
        c = rotateLeft(b, by: 30)
        b = a
        a = next
    }
    state = zip(state, [a, b, c, d, e]).map { $0 &+ $1 }
}

private func rotateLeft(_ word: UInt32, by bits: UInt32) -> UInt32 { word << bits | word >> (32 - bits) }
