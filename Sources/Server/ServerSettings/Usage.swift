// Usage.swift: the output of `--help`, generated from the table of flags.

package enum Usage {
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

    package static var flags: String {
        var text = ""
        for group in FlagTable.groups {
            text += "\n\(group.title):\n"
            for (position, flag) in group.flags.enumerated() {
                text += "  --\(flag.name) '\(flag.defaultValue)'\n"

                // Flags with the same explanation follow each other, and it is printed after the last one.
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
