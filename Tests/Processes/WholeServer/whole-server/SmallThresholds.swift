// SmallThresholds.swift: randomly lowers the size thresholds at which the server switches code paths.
//
// The linker sends each call of `threshold` here (Work/Thresholds.swift, Package.swift). A run keeps all of them as
// they are, or makes some or all of them small. Ten keys then take the paths that were written for a million.
//
// READ NEXT  Servers.swift

import RandomGenerator
import SimulatedKernel
import Synchronization

struct SmallThresholds {
    /// Nil until a run begins.
    static let current = Mutex<SmallThresholds?>(nil)

    private var random = kernel.random.fork("thresholds")
    /// The probability that each threshold is small in this run, in thousandths.
    private let perMille = pick([0, 100, 300, 300, 1000])
    /// If set, only these thresholds change. The keys are names as in `isSmall`.
    private let fixed: [String: Int]?
    /// For each threshold that the server has used: whether it is small in this run.
    private(set) var isSmall: [String: Bool] = [:]

    init(fixed: [String: Int]? = nil) { self.fixed = fixed }

    /// Returns the value to use for a threshold. A small threshold gets a new value each time, so the members of a
    /// cluster differ.
    fileprivate mutating func choose(from least: Int, to usual: Int, in file: String) -> Int {
        let name = "threshold \(file) \(least)...\(usual)"
        if let fixed { return fixed[name] ?? usual }
        if isSmall[name] == nil {
            isSmall[name] = random.happens(perMille: perMille)
            if isSmall[name] == true { kernel.log("small \(name)") }
        }
        guard isSmall[name] == true else { return usual }

        // Favor tiny values: the cap is the minimum itself, about twice that, or about twenty times that.
        return random.roll(least...min(usual, random.pick([least, 2 * least + 1, 20 * least + 20])))
    }
}

/// The replacement that the linker substitutes for `threshold`.
@_silgen_name("__wrap_etcd_threshold")
public func smallThreshold(_ usual: Int, atLeast least: Int, in file: StaticString) -> Int {
    SmallThresholds.current.withLock { $0?.choose(from: least, to: usual, in: "\(file)") } ?? usual
}
