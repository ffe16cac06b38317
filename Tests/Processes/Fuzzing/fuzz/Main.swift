// Main.swift: the program `fuzz`, which runs all our decoders with libFuzzer.
//
// Our decoders read bytes from clients, from other members, and from disks after a crash. Tests written by people only
// cover the errors that people think of. libFuzzer discovers a format without a description of it: it changes inputs at
// random, keeps those that reach new branches of the code, and changes them further.
//
//     golden bytes --> corpus --> change something --> decoder --> new branch reached? --> keep the input
//                        ^                                                                 |
//                        +-----------------------------------------------------------------+
//
// GOLDEN BYTES are the test data in the directories named Golden, most of them recorded from etcd. The CORPUS is the
// set of inputs that the fuzzer has kept.
//
//     fuzz list [planted]             prints the names of the decoders, or of those with planted bugs
//     fuzz seeds FOLDER GOLDEN...     writes all golden byte strings below the directories GOLDEN to FOLDER
//     fuzz run DECODER ARGUMENT...    runs libFuzzer with its own arguments: -max_total_time=3, a corpus directory
//     fuzz run DECODER FILE           runs one input again, to examine a failure
//     fuzz replay DECODER SEEDS COPIES FILE   runs each seed, and COPIES mutated copies of it; FILE has the current one
//
// A decoder passes if no input makes it crash, hang, access memory outside its input (which AddressSanitizer detects),
// use far too much memory, or violate the property that Decoders.swift checks. Returning an error is correct.
//
// TWO BUILDS  Instrumentation makes everything slower, so `fuzz run` exists only if LIBFUZZER is defined, as
// Tests/Processes/Fuzzing/fuzz.sh does. The ordinary build has `fuzz replay` instead (Replay.swift).
//
// READ NEXT  Decoders.swift

import Bytes
import Files
import Glibc

#if LIBFUZZER
    import CLibFuzzer

    /// The decoder to test. It is a global variable because libFuzzer calls a C function without a context argument.
    // SAFETY: written once before the fuzzer starts; the fuzzer runs on this thread.
    nonisolated(unsafe) private var selectedDecoder = Decoder.all[0]
#endif

@main
enum Fuzz {
    static func main() throws {
        let arguments = CommandLine.arguments
        switch arguments.dropFirst().first {
        case "list":
            for decoder in arguments.count > 2 ? Decoder.planted : Decoder.all { print(decoder.name) }
        case "seeds" where arguments.count > 2:
            let count = try Seeds.write(from: Array(arguments[3...]), to: arguments[2])
            print("\(count) seeds")
        case "replay" where arguments.count == 6:
            let replay = Replay(decoder(named: arguments[2]), recordingIn: arguments[5])
            print(replay.run(try Seeds.read(from: arguments[3]), copies: Int(arguments[4]) ?? 0))
        #if LIBFUZZER
            case "run" where arguments.count > 2:
                unsafe selectedDecoder = decoder(named: arguments[2])
                exit(run(["fuzz"] + arguments[3...]))
        #endif
        default:
            fail(
                "usage: fuzz list [planted] | fuzz seeds FOLDER GOLDEN... | fuzz replay DECODER SEEDS COPIES FILE | "
                    + "fuzz run DECODER ARGUMENT... (only in the build that fuzz.sh makes)")
        }
    }

    private static func decoder(named name: String) -> Decoder {
        if let match = (Decoder.all + Decoder.planted).first(where: { $0.name == name }) { return match }
        fail("there is no decoder \(name). `fuzz list` prints their names")
    }

    private static func fail(_ message: String) -> Never {
        StandardStream.error.write(message + "\n")
        exit(2)
    }

    #if LIBFUZZER
        /// Hands control to libFuzzer, passing the arguments as a null-terminated C array. Returns its exit code.
        private static func run(_ arguments: [String]) -> CInt {
            var count = CInt(arguments.count)
            // SAFETY: libFuzzer may use the strings until the process exits, so they are never freed.
            var strings: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>? = .allocate(capacity: arguments.count + 1)
            for (index, argument) in arguments.enumerated() { unsafe strings?[index] = strdup(argument) }
            unsafe strings?[arguments.count] = nil
            return unsafe LLVMFuzzerRunDriver(&count, &strings) { start, size in
                // SAFETY: the `size` bytes are valid until this function returns, and no decoder keeps a view of them.
                if let start = unsafe start {
                    unsafe selectedDecoder.decode(ByteView(unsafeStart: UnsafeRawPointer(start), count: size))
                } else {
                    unsafe selectedDecoder.decode(ByteView())
                }
                return 0
            }
        }
    #endif
}
