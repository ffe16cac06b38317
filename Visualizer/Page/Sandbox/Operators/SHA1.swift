// SHA1.swift: the hash from which the IDs of a new cluster are computed (Bootstrap.swift), as FIPS 180-4 defines it.
//
// The server and the tools take it from OpenSSL, which a browser tab does not have.
//
// SHOWN BY   test_operating_in_browser.py, which compares the IDs with those of etcd
// READ NEXT  InspectionCommands.swift

import Bytes

func sha1(_ bytes: ByteView) -> ByteSlice {
    func rotated(_ word: UInt32, _ bits: UInt32) -> UInt32 { word << bits | word >> (32 - bits) }
    var padded = ByteBuffer()
    padded.append(bytes)
    padded.append(0x80 as UInt8)
    while padded.count % 64 != 56 { padded.append(0 as UInt8) }
    padded.append(bigEndian: 8 * UInt64(bytes.count))
    var state: [UInt32] = [0x6745_2301, 0xEFCD_AB89, 0x98BA_DCFE, 0x1032_5476, 0xC3D2_E1F0]
    for block in stride(from: 0, to: padded.count, by: 64) {
        var words: [UInt32] = (0..<16).map { padded.view.bigEndian(at: block + 4 * $0) }
        var a = state[0]
        var b = state[1]
        var c = state[2]
        var d = state[3]
        var e = state[4]
        for round in 0..<80 {
            if round >= 16 { words.append(rotated([3, 8, 14, 16].reduce(0) { $0 ^ words[round - $1] }, 1)) }
            let mixed: UInt32 =
                switch round / 20 {
                case 0: (d ^ (b & (c ^ d))) &+ 0x5A82_7999
                case 1: (b ^ c ^ d) &+ 0x6ED9_EBA1
                case 2: ((b & c) | (d & (b | c))) &+ 0x8F1B_BCDC
                default: (b ^ c ^ d) &+ 0xCA62_C1D6
                }
            (a, b, c, d, e) = (rotated(a, 5) &+ mixed &+ e &+ words[round], a, rotated(b, 30), c, d)
        }
        state = zip(state, [a, b, c, d, e]).map { $0 &+ $1 }
    }
    var digest = ByteBuffer()
    for word in state { digest.append(bigEndian: word) }
    return digest.slice()
}
