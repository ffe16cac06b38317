// Replay.swift: runs every decoder with golden bytes and mutated copies of them, without a fuzzer.
//
// test_decoders.py uses the ordinary build, because libFuzzer needs an instrumented build of the whole project, which
// takes longer than most tests. It runs the same decoders with the same seeds, and with mutated copies of each seed:
//
//     seed --> unchanged
//          --> bits flipped, bytes replaced, truncated, parts repeated, lengths too large     (the same in every run)
//
// Without instrumentation, the operating system detects the errors:
//
//     a failed precondition         the process stops
//     a read after the input        an unreadable page follows the input, so the process stops
//     too much memory               the process may use 2 GiB of address space; a larger allocation fails and stops it
//     an endless loop               a timer stops the process
//
// The current input is in a file that is mapped into memory, so it is still there after the process has stopped.
//
// READ NEXT  Tests/Processes/Fuzzing/test_decoders.py, which runs this program once for each decoder.

import Bytes
import Glibc
import RandomGenerator
import Simulator

/// Runs one decoder with seeds and mutated copies of them.
@safe struct Replay {
    /// The maximum size of an input in bytes.
    static let maxInputBytes = Seeds.maxInputBytes
    /// The maximum address space of the process in bytes.
    static let addressLimit = 2 << 30
    /// The time limit for one input. It is long enough for a busy machine.
    static let secondsPerInput: UInt32 = 20

    private let decoder: Decoder
    /// Holds the input for the decoder. An unreadable 4,096-byte guard page follows it.
    private let guardedBuffer: UnsafeMutableRawPointer
    /// The mapped file that preserves the current input after a crash.
    private let inputFile: UnsafeMutableRawPointer

    /// `file` contains the current input: its length in 8 bytes, then its bytes.
    init(_ decoder: Decoder, recordingIn file: String) {
        self.decoder = decoder
        let descriptor = unsafe open(file, O_RDWR | O_CREAT | O_TRUNC, 0o644)
        precondition(
            descriptor >= 0 && ftruncate(descriptor, off_t(Self.maxInputBytes + 8)) == 0, "cannot write \(file)")
        // SAFETY: both mappings exist until the process exits. The page after `guardedBuffer` is unreadable on purpose.
        let shared = unsafe mmap(nil, Self.maxInputBytes + 8, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0)
        let pages = unsafe mmap(
            nil, Self.maxInputBytes + 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
        guard let shared = unsafe shared, let pages = unsafe pages, unsafe shared != MAP_FAILED,
            unsafe pages != MAP_FAILED,
            unsafe mprotect(pages + Self.maxInputBytes, 4096, PROT_NONE) == 0
        else { fatalError("cannot map memory for the inputs") }
        unsafe inputFile = shared
        unsafe guardedBuffer = pages
        var limit = rlimit(rlim_cur: rlim_t(Self.addressLimit), rlim_max: rlim_t(Self.addressLimit))
        precondition(unsafe setrlimit(__rlimit_resource_t(RLIMIT_AS.rawValue), &limit) == 0, "cannot limit the memory")
    }

    /// Runs every seed once unchanged and `copies` times mutated. Returns the number of inputs.
    func run(_ seeds: [[UInt8]], copies: Int) -> Int {
        var random = RandomGenerator(seed: 1)
        var count = 0
        for seed in seeds {
            feed(seed)
            for _ in 0..<copies { feed(Self.mutated(seed, among: seeds, &random)) }
            count += 1 + copies
        }
        return count
    }

    /// Saves one input to the file and decodes it. The input is placed right before the guard page, so reading even one
    /// byte too many crashes.
    private func feed(_ input: [UInt8]) {
        let count = min(input.count, Self.maxInputBytes)
        // SAFETY: `count` bytes fit into both mappings, and the view is no longer used when the decoder has returned.
        unsafe input.withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return }
            unsafe inputFile.storeBytes(of: UInt64(count), as: UInt64.self)
            unsafe (inputFile + 8).copyMemory(from: start, byteCount: count)
            unsafe (guardedBuffer + (Self.maxInputBytes - count)).copyMemory(from: start, byteCount: count)
        }
        alarm(Self.secondsPerInput)
        unsafe decoder.decode(ByteView(unsafeStart: guardedBuffer + (Self.maxInputBytes - count), count: count))
    }

    /// Returns a copy with one to four random mutations.
    static func mutated(_ seed: [UInt8], among seeds: [[UInt8]], _ random: inout RandomGenerator) -> [UInt8] {
        var bytes = seed
        for _ in 0...random.roll(4) where !bytes.isEmpty {
            let offset = random.roll(bytes.count)
            switch random.roll(6) {
            // Flip a bit.
            case 0: bytes[offset] ^= 1 << UInt8(random.roll(8))
            // Substitute a boundary value, or a character that's special in JSON.
            case 1: bytes[offset] = random.pick([0, 1, 0x7F, 0x80, 0xFF, UInt8(ascii: "\""), UInt8(ascii: "\\")])
            // Truncate.
            case 2: bytes.removeSubrange(offset...)
            // Repeat up to 32 bytes.
            case 3: bytes.insert(contentsOf: bytes[offset..<min(offset + 32, bytes.count)], at: offset)
            // Write a huge length, whether it's read as a varint or a 32-bit integer.
            case 4: bytes.replaceSubrange(offset..<min(offset + 4, bytes.count), with: [0xFF, 0xFF, 0xFF, 0x7F])
            // Splice in the tail of a random seed.
            default:
                let other = random.pick(seeds)
                bytes.replaceSubrange(
                    offset..., with: other[random.roll(other.count)...].prefix(maxInputBytes - offset))
            }
        }
        return bytes
    }
}
