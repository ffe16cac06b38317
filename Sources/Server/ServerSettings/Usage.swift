// Usage.swift: the output of `etcd --help`.
//
// The flag list is generated from the same table that the parser uses (Flags.swift), so it's always complete.

package enum Usage {
    /// The ways to invoke the binary. This is also printed after a usage error.
    package static let short = """
        Usage:

          etcd [flags]
            Start the server.

          etcd --version
            Print the version.

          etcd -h | --help
            Print this help and all flags.

          etcd gateway
            Forward TCP connections to the members of a cluster.

        """

    /// Every flag and feature gate, with its default and help text.
    package static var flags: String {
        var text = ""
        for group in FlagTable.groups {
            text += "\n\(group.title):\n"
            for (position, flag) in group.flags.enumerated() {
                text += "  --\(flag.name) '\(flag.defaultText)'\n"

                // When consecutive flags share a help text, print it once, after the last of them.
                let isRepeated = position + 1 < group.flags.count && group.flags[position + 1].help == flag.help
                if !flag.help.isEmpty, !isRepeated { text += "    \(flag.help)\n" }
            }
        }

        text += "\nFeature gates:\n"
        for gate in FeatureGate.allCases {
            let stage = gate.isBeta ? "beta" : "alpha"
            let caveat = gate.hasEffect ? "" : "No effect here. "
            text += "  \(gate.rawValue)=\(gate.isOnByDefault) (\(stage))\n"
            text += "    \(caveat)\(gate.help)\n"
        }
        return text
    }
}
