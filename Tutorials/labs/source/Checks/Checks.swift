// Checks.swift: runs a test script from standard input and prints what happens. START HERE.
//
// Each line is a command, optionally followed by `=>` and its expected result:
//
//     put k red
//     get k => k=red
//
// Each lab supplies a `Player` that implements its commands. When the script ends, we print a trace for the diagram.

#if canImport(Glibc)
    import Glibc
#else
    import Darwin
#endif

/// A broken promise, or a mistake in the script.
struct Broken: Error, CustomStringConvertible {
    let description: String
    /// Identifies the check that failed, without details such as revisions. scripts.py compares kinds while it shrinks
    /// a script, and report.py draws a timeline for some of them.
    let kind: String

    /// By default, each place that throws is a kind of its own.
    init(_ description: String, kind: String? = nil, file: String = #fileID, line: Int = #line) {
        self.description = description
        self.kind = kind ?? "\(file):\(line)"
    }

    init(expected: String, got: String, kind: String = "wrong-result") {
        self.init("expected `\(expected)`, but got `\(got)`", kind: kind)
    }
}

/// The words of a command.
struct Words {
    let all: [String]

    init(_ text: some StringProtocol) { all = text.split(separator: " ").map { String($0) } }

    /// Empty past the last word.
    subscript(position: Int) -> String { position < all.count ? all[position] : "" }

    /// Zero past the last word.
    func number(_ position: Int) throws -> Int {
        if position >= all.count { return 0 }
        guard let number = Int(all[position]) else { throw Broken("`\(all[position])` is not a number") }
        return number
    }

    /// The numbers that directly follow a word, if it's there.
    func numbers(after word: String) -> [UInt64] {
        all.drop { $0 != word }.dropFirst().prefix { UInt64($0) != nil }.compactMap { UInt64($0) }
    }

    var unknown: Broken { Broken("`\(all.joined(separator: " "))` is not a command: see commands.txt") }
}

@main
enum Checks {
    private static let secondsPerCommand = 5
    private static let secondsForTrace = 60
    /// How a script says that a command has no results.
    private static let noResults = "nothing"

    static func main() throws {
        allow(seconds: secondsPerCommand)
        let player = try Player()
        do {
            while let line = readLine() { try play(line, with: player) }
        } catch {
            let kind = (error as? Broken)?.kind ?? "\(type(of: error))"
            print("BROKEN: \(kind)\n\(error)")
        }
        allow(seconds: secondsForTrace)
        if CommandLine.arguments.contains("--trace") { print("TRACE\n" + player.traceLines) }
    }

    /// Stops an infinite loop with SIGXCPU. We count CPU time, so that a busy machine doesn't fail correct code.
    private static func allow(seconds: Int) {
        #if canImport(Glibc)
            let resource = Int32(RLIMIT_CPU.rawValue)
        #else
            let resource = RLIMIT_CPU
        #endif
        var limit = rlimit()
        getrlimit(resource, &limit)
        let factor = getenv("ETCD_TEST_SLOWER").map { Int(atoi($0)) } ?? 1
        let usedSeconds = Int(clock()) / 1_000_000
        limit.rlim_cur = rlim_t(usedSeconds + seconds * factor)
        setrlimit(resource, &limit)
    }

    private static func play(_ line: String, with player: Player) throws {
        let parts = line.split(separator: " => ").map(String.init)
        let command = parts[0]
        print("> " + command)

        // If the command crashes the process, we still want the lines so far.
        fflush(nil)
        allow(seconds: secondsPerCommand)
        let results = try player.perform(command)
        for result in results { print("    " + result) }

        guard let expected = parts.dropFirst().first else { return }
        let actual = results.isEmpty ? noResults : results.joined(separator: ", ")
        if expected == noResults, player.clusterReplied {
            throw Broken(expected: expected, got: actual, kind: "unexpected-reply")
        }
        if actual != expected { throw Broken(expected: expected, got: actual) }
    }
}
