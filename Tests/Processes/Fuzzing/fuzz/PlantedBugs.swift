// PlantedBugs.swift: checks that the fuzzer finds bugs.
//
// These three decoders each have a bug of a different kind. It only shows if the input begins with the letters "etcd".
// By chance alone, this would take billions of attempts. The fuzzer finds it within seconds, because each correct
// letter reaches a new branch, and it keeps inputs that reach new branches.
//
//     planted-trap       stops the process             like a failed precondition
//     planted-overread   reads one byte too many       only AddressSanitizer detects this
//     planted-memory     trusts a length               allocates 3 GiB for a message of eight bytes
//
// `fuzz replay` cannot discover the letters, so one of its seeds contains them. This shows that it detects each kind of
// bug once an input reaches it.
//
// READ NEXT  Replay.swift: testing the decoders without a fuzzer.

import Bytes

enum PlantedBugs {
    /// Inputs that begin with this reach the bugs.
    static let trigger = "etcd"
}

extension Decoder {
    static var planted: [Decoder] {
        [
            Decoder("planted-trap") { input in
                if startsWithTrigger(input) { fatalError("the planted bug") }
            },
            Decoder("planted-overread") { input in
                if startsWithTrigger(input) {
                    // SAFETY: none, because this is the planted bug.
                    let beyond = unsafe input.withUnsafeBytes { bytes in
                        unsafe bytes.baseAddress?.load(fromByteOffset: bytes.count, as: UInt8.self) ?? 0
                    }
                    // Use the byte, so that the compiler does not remove the read.
                    if beyond == 1 { print("the byte after the input is 1") }
                }
            },
            Decoder("planted-memory") { input in
                if startsWithTrigger(input) {
                    let oversized = [UInt8](repeating: 0, count: 3 << 30)
                    precondition(oversized.count > input.count)
                }
            },
        ]
    }

    /// Compares one letter at a time, so that each one is a separate branch.
    private static func startsWithTrigger(_ input: ByteView) -> Bool {
        var cursor = ByteCursor(input)
        for letter in PlantedBugs.trigger.utf8 {
            guard let byte = try? cursor.readByte(), byte == letter else { return false }
        }
        return true
    }
}
