// WholeServer.swift: runs complete servers and their clients on a simulated kernel, from one seed. START HERE.
//
//     whole-server SEED [--scenario NAME [--power-failures | --lying-disks]]
//     whole-server SEED --liveness              steady load over slow links, and no other faults (Liveness.swift)
//     whole-server SEED --locks                 only clients that compete for a lock (Contenders.swift)
//     whole-server SEED --only-members          the other simulator, so that coverage.py needs only one binary
//
// The simulator in Sources/Simulation runs the pure member. This program also runs everything around it, as it ships:
// HTTP, gRPC, the gateway, peers, storage threads, startup, shutdown, and our client. A run has four parts:
//
//     start the members --> clients work while the operator injects faults --> all faults end --> last checks
//     Servers.swift         Clients.swift, Watchers.swift, RawClients.swift    Operator.swift     FinalChecks.swift
//                                                                                                 StrictChecker.swift
//
// Standard error has the faults of the run, and the logs of all members. Standard output has the violation, or else
// how often each kind of event happened. Tests/Processes/WholeServer/test_whole_server.py runs many seeds.
//
// READ NEXT  ../SimulatedKernel/Kernel.swift for the machinery, or SmallThresholds.swift for the run.

import Bytes
import CommandTree
import Files
import RandomGenerator
import SimulatedKernel
import Simulator
import Synchronization
import TLS
import Work

/// Simulated time is measured in microseconds.
let millisecond = 1_000
let second = 1_000_000

/// The four kinds of load of etcd's robustness tests.
enum Traffic: String, CaseIterable {
    case etcdHigh = "EtcdHighTraffic"
    case deleteLeases = "EtcdTrafficDeleteLeases"
    case kubernetesHigh = "KubernetesHighTraffic"
    case kubernetesLow = "KubernetesLowTraffic"

    var clients: Int { self == .etcdHigh || self == .kubernetesHigh ? 4 : 2 }
}

/// What all threads of a run share. Only one of them runs at a time.
final class Run {
    var traffic = kernel.random.pick(Traffic.allCases)
    /// Repeated choices act as weights, so most runs have three members.
    var memberCount = kernel.random.pick([1, 1, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5])
    /// How many of a thousand crashes also lose unsynced writes.
    var powerFailuresPerMille = 500
    var hasUsers = chance(250)
    /// With v3 users, a call of the v2 API needs a token, which `V2Client` does not have.
    lazy var hasV2 = !hasUsers && chance(400)
    let hasProxy = chance(300)
    let sharesLeases = chance(500)
    let keyCount = pick([4, 4, 10, 10, 10, 10, 10, 150])
    /// Optional server features. Each group of flags is enabled in 15% of runs.
    var optionalFlags = [
        pick([
            ["--auto-compaction-mode=revision", "--auto-compaction-retention=\(Server.retention)"],
            ["--auto-compaction-mode=periodic", "--auto-compaction-retention=\(Server.retentionTime / second)s"],
        ]),
        ["--trace-dir=/traces"], ["--cluster-version=3.\(roll(5...6))"],
        ["--experimental-enable-lease-checkpoint"],
        ["--experimental-enable-lease-checkpoint", "--experimental-enable-lease-checkpoint-persist"],
        ["--experimental-corrupt-check-time=1s"], ["--experimental-initial-corrupt-check"],
        ["--experimental-compact-hash-check-enabled", "--experimental-compact-hash-check-time=1s"],
        ["--experimental-quota-counts-pages-in-use"], ["--pre-vote=false"], ["--experimental-early-election=false"],
        ["--feature-gates=FastLeaseKeepAlive=false,PriorityRequest=true"],
    ].filter { _ in chance(150) }.flatMap(\.self)
    /// The most work allowed in one turn. It's computed before the thresholds are lowered, because a single large
    /// request would exceed the lowered limit.
    let longestTurn = WorkLimits().longestTurn
    /// Large values fill windows and buffers, but they take most of the time of a run.
    let hasLargeValues = chance(50)
    /// The budget for clients. With the smaller one, two lists of the large values do not fit.
    lazy var memoryBytes = hasLargeValues ? pick([4 << 20, 12 << 20]) : 4 << 20
    /// Whether all clients compete for a lock, instead of making the usual mix of calls.
    var hasOnlyLocks = false
    /// Syncs of the log have no effect. The checks must notice that.
    var hasLyingDisks = false
    /// How many entries a member applies before all its data is compared with the model again.
    var entriesBetweenChecks = 1
    var servers: [Server] = []
    /// How often members were started.
    var starts = 0
    let history = History()
    /// When all faults have ended. Each client then finishes its work, and exits.
    var faultsEndedAt: Int?
    var isEnding: Bool { faultsEndedAt != nil }
    /// Increases whenever a fault starts or ends, so a client can tell whether one overlapped its call.
    private(set) var disturbances = 0
    /// Whether a fault that may close connections is in progress.
    private(set) var isDisturbed = false
    private var counts: [String: Int] = [:]
    private var lastNumber = 0

    /// Counts an event for the final report.
    func count(_ event: String) { counts[event, default: 0] += 1 }

    /// Runs a fault that may close connections.
    func disturb(_ fault: () -> Void) {
        disturbances += 1
        isDisturbed = true
        fault()
        disturbances += 1
        isDisturbed = false
    }

    /// Returns a number that's unique within this run.
    func newNumber() -> Int {
        lastNumber += 1
        return lastNumber
    }

    /// Ends the run successfully, printing the event counts and the kernel's digest.
    func report() -> Never {
        let thresholds: [String: Bool] = SmallThresholds.current.withLock { $0?.isSmall ?? [:] }
        for (name, isSmall) in thresholds where isSmall { count(name) }
        let lines = counts.sorted { $0.key < $1.key }.map { "\($0.value) \($0.key)" }
        kernel.shutDown(printing: (lines + ["digest \(kernel.digest)"]).joined(separator: "\n"), code: 0)
    }
}

/// Ends the run with a violation and exit code 1.
func fail(_ violation: String) -> Never {
    kernel.log("violation: \(violation)")
    kernel.shutDown(printing: "violation: \(violation)", code: 1)
}

func fail(_ rule: RuleViolation.Rule, _ what: String) -> Never { fail("\(RuleViolation(rule, what))") }

func require(_ condition: Bool, _ violation: @autoclosure () -> String) { if !condition { fail(violation()) } }

/// Returns true with a probability given in thousandths. Like `roll` and `pick`, it's determined by the seed.
func chance(_ perMille: Int) -> Bool { kernel.random.happens(perMille: perMille) }

func roll(_ range: ClosedRange<Int>) -> Int { kernel.random.roll(range) }

func pick<Choice>(_ choices: [Choice]) -> Choice { kernel.random.pick(choices) }

@main
struct WholeServer {
    static func main() {
        var reader = OptionReader(CommandLine.arguments.dropFirst(), failure: quit)
        var scenario: Traffic?
        var losesPower = false
        var hasLyingDisks = false
        var hasOnlyMembers = false
        var checksLiveness = false
        var hasOnlyLocks = false
        while let option = reader.nextOption() {
            switch option {
            case "--scenario":
                scenario = Traffic(rawValue: reader.value())
                if scenario == nil { quit("unknown scenario") }
            case "--only-members": hasOnlyMembers = true
            case "--liveness": checksLiveness = true
            case "--locks": hasOnlyLocks = true
            case "--power-failures": losesPower = true
            case "--lying-disks":
                losesPower = true
                hasLyingDisks = true
            default: quit("unknown option \(option)")
            }
        }
        guard reader.arguments.count == 1, let seed = UInt64(reader.arguments[0]) else { quit("give one seed") }
        if hasOnlyMembers { runOnlyMembers(seed) }
        if losesPower, scenario == nil { quit("the faults of disks can be chosen only with --scenario") }
        // OpenSSL holds a lock while it reads its configuration, so that must not happen in the simulation.
        _ = Digest.sha1.of("")
        Kernel.boot(seed: seed)
        let run = Run()
        if checksLiveness { Liveness(run).check() }
        SmallThresholds.current.withLock { $0 = SmallThresholds() }
        if hasOnlyLocks {
            run.hasOnlyLocks = true
            run.memberCount = 3
        }
        if let scenario {
            run.traffic = scenario
            run.memberCount = 1
            run.hasLyingDisks = hasLyingDisks
            run.powerFailuresPerMille = losesPower ? 1000 : 0
        }
        kernel.log(
            "\(run.traffic.rawValue), members: \(run.memberCount), users: \(run.hasUsers), v2: \(run.hasV2), "
                + "large values: \(run.hasLargeValues), proxy: \(run.hasProxy), flags: \(run.optionalFlags)"
        )
        let clusterOperator = Operator(run)
        clusterOperator.startCluster()
        for _ in 0..<8 { clusterOperator.injectFault() }
        clusterOperator.endFaults()
        clusterOperator.checkLeftovers()
        clusterOperator.inspect()
        clusterOperator.stopCluster()
        run.report()
    }

    /// Runs the simulator in Sources/Simulation instead. Every fourth seed includes version changes.
    private static func runOnlyMembers(_ seed: UInt64) -> Never {
        let violation = RandomRun(seed: seed, changesVersions: seed % 4 == 1).run()
        StandardStream.output.write(violation.map { "violation: \($0)\n" } ?? "no violation\n")
        endProgram(code: violation == nil ? 0 : 1)
    }

    private static func quit(_ reason: String) -> Never {
        let names = Traffic.allCases.map(\.rawValue).joined(separator: "|")
        StandardStream.error.write(
            "\(reason)\nusage: whole-server SEED [--only-members | --liveness | --locks | --scenario \(names) [--power-failures | --lying-disks]]\n"
        )
        ThisProcess.exit(2)
    }
}
