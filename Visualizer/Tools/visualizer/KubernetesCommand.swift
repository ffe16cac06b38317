// KubernetesCommand.swift: `visualizer kubernetes`, which shows what Kubernetes did based on its data in etcd.
//
// Kubernetes stores its objects in etcd, and etcd keeps their old revisions until they're compacted. This subcommand
// reads that history and builds a `Story`: a list of the writes, with who made each one and what triggered it.
//
//     a snapshot, a data directory or --endpoints --> KeyHistory --+--> Story --> text, diagram or web page
//     --traces --> write conflicts --------------------------------'
//
// A write that loses a conflict creates no revision, so those only appear if you also supply the members' traces.

import Bytes
import Commands
import Drawing
import EtcdCaller
import Files
import KubernetesStory
import TLS

extension Visualizer {
    static func drawKubernetes(_ command: DrawCommand) throws(Failure) {
        let expectedSourceCount = command.endpoints.isEmpty ? 1 : 0
        guard command.sources.count == expectedSourceCount else {
            throw Failure(reason: "`kubernetes` needs one snapshot, one data directory, or --endpoints", code: .usage)
        }

        let story = try loadStory(command)
        switch command.format ?? .txt {
        case .txt: try write(page: story.text(width: textWidth(command)), command)
        case .html:
            let svg = try encoded(story.diagram, as: .svg)
            try write(text: story.html(svg: svg.view.lossyText), command)
        case let format:
            try write(story.diagram, as: format, command)
            printHints(story.hints)
        }
    }

    private static func loadStory(_ command: DrawCommand) throws(Failure) -> Story {
        do throws(StoryError) {
            let history =
                if let path = command.sources.first {
                    try KeyHistory(path: path, around: command.revisions)
                } else {
                    try KeyHistory(asking: clientSettings(command), around: command.revisions)
                }
            let conflicts = try WriteConflict.all(inTraces: command.traces)
            return try Story(history, conflicts: conflicts, StoryOptions(command))
        } catch {
            throw Failure(reason: error.description)
        }
    }

    /// Returns the settings for connecting to a live cluster. The options are named after etcdctl's flags and default
    /// to its environment variables, so a shell that's set up for etcdctl works here too.
    static func clientSettings(_ command: DrawCommand) -> ClientSettings {
        func setting(_ option: DrawOption) -> String { command[option] ?? etcdctlVariable(forFlag: option.rawValue) }

        var settings = ClientSettings(endpoints: command.endpoints)
        settings.tls = TLSFiles(certificate: setting(.cert), key: setting(.key), trustedCA: setting(.cacert))

        // The user is given as "name:password", or as just a name with the password in the environment.
        let credentials = setting(.user).split(separator: ":", maxSplits: 1).map(String.init)
        if let name = credentials.first {
            let password = credentials.count > 1 ? credentials[1] : etcdctlVariable(forFlag: "password")
            settings.user = (name, password)
        }
        return settings
    }

    /// Returns the environment variable for an etcdctl flag, or an empty string if it isn't set.
    private static func etcdctlVariable(forFlag flag: String) -> String {
        let name = "ETCDCTL_" + flag.uppercased()
        return ThisProcess.environment.first { $0.name == name }?.value ?? ""
    }
}
