// KubernetesDiagrams.swift: `draw kubernetes`, and the view "Kubernetes" of a replay.
//
// The objects come from the history of a member, and the conflicts from the traces (KubernetesStory.swift).
//
// READ NEXT  LogCommands.swift

import Bytes
import Diagrams
import EtcdAPI
import EtcdCaller
import Files
import Graphviz
import Identifiers
import KubernetesStory
import Prompts

extension Session {
    /// Unless the command chooses what to show, draws the last `kubectl` command and what followed it.
    func drawKubernetes(_ command: DrawCommand) throws(PlaygroundError) {
        var choice = StoryOptions(command)
        if command.subject == nil, ![.revisions, .name, .namespace, .keys, .all].contains(where: command.has) {
            choice.isLastCommand = true
        }
        // The controllers need a moment to answer a command.
        _ = wait(upTo: 500_000_000) { false }
        let story = try story(choice)
        if command.format == .html { return try deliver(story.html(svg: try Self.svg(of: story)), for: command) }
        try deliver(story.diagram, story.text(width: textWidth(for: command, orElse: 100)), for: command)
    }

    /// Empty if no member answers, or if Kubernetes has done nothing.
    func kubernetesView() -> String {
        guard !cluster.runningMemberNames.isEmpty, let story = try? story(StoryOptions()),
            let svg = try? Self.svg(of: story)
        else { return "" }
        return story.viewForReplay(svg: svg)
    }

    private func story(_ choice: StoryOptions) throws(PlaygroundError) -> Story {
        // A member that is cut off has an old history.
        var settings = cluster.clientSettings
        let revision = { (status: MemberStatus) in status.reply?.header?.revision.rawValue ?? 0 }
        if let newest = statuses().filter({ $0.reply != nil }).max(by: { revision($0) < revision($1) }) {
            settings.endpoints = [newest.member.clientURL]
        }
        do throws(StoryError) {
            let history = try KeyHistory(asking: settings, around: choice.revisions)
            guard history.hasKubernetes else {
                throw StoryError("Kubernetes has written nothing here lately. `playground --kubernetes` starts it")
            }
            return try Story(history, refusals: try WriteConflict.all(inTraces: [cluster.traceDirectory]), choice)
        } catch { throw PlaygroundError(error.description) }
    }

    private static func svg(of story: Story) throws(PlaygroundError) -> String {
        let output = try rendered(story.diagram, as: .svg)
        return output.view.lossyText
    }
}
