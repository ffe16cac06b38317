// KubernetesCommand.swift: the command `kubernetes`.
//
//     a snapshot, a data directory or --endpoints --> KeyHistory --+--> Story --> text, diagram or page
//     --traces --> the comparisons that failed --------------------'

import Bytes
import Diagrams
import EtcdCaller
import Files
import KubernetesStory
import Prompts
import TLS

extension Visualizer {
    static func drawKubernetes(_ command: DrawCommand) throws(Failure) {
        guard command.sources.count == (command.endpoints.isEmpty ? 1 : 0) else {
            throw Failure(reason: "`kubernetes` needs one snapshot, one data directory, or --endpoints", code: 2)
        }
        let story: Story
        do throws(StoryError) {
            let wanted = command.revisions
            let history =
                if let path = command.sources.first {
                    try KeyHistory(path: path, around: wanted)
                } else {
                    try KeyHistory(asking: clientSettings(command), around: wanted)
                }
            story = try Story(history, refusals: try WriteConflict.all(inTraces: command.traces), StoryOptions(command))
        } catch { throw Failure(reason: error.description) }
        var output = ByteBuffer()
        switch command.format ?? .txt {
        case .txt: output.append(terminalText(story.text(width: textWidth(command)), command))
        case .html:
            let svg = try encoded(story.diagram, as: .svg)
            output.append(story.html(svg: svg.view.lossyText))
        case let format: output = try encoded(story.diagram, as: format)
        }
        try write(output.view, command)
    }

    /// The options have the names of etcdctl's flags, and its variables are their defaults.
    private static func clientSettings(_ command: DrawCommand) -> ClientSettings {
        func setting(_ name: String) -> String {
            let variable = ThisProcess.environment.first { $0.name == "ETCDCTL_" + name.uppercased() }
            return DrawOption(rawValue: name).flatMap { command[$0] } ?? variable?.value ?? ""
        }
        var settings = ClientSettings(endpoints: command.endpoints)
        settings.tls = TLSFiles(certificate: setting("cert"), key: setting("key"), trustedCA: setting("cacert"))
        let login = setting("user").split(separator: ":", maxSplits: 1).map(String.init)
        if let name = login.first { settings.user = (name, login.count > 1 ? login[1] : setting("password")) }
        return settings
    }
}
