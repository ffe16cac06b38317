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
    /// How long we give the controllers to react to a `kubectl` command that has only just finished.
    private static let controllerDelay: Nanoseconds = .milliseconds(500)
    private static let defaultStoryColumns = 100

    /// Unless the command chooses what to show, draws the last `kubectl` command and what followed it.
    func drawKubernetes(_ command: DrawCommand) throws(PlaygroundError) {
        var options = StoryOptions(command)
        let hasSelection = [.revisions, .name, .namespace, .keys, .all].contains(where: command.has)
        if command.subject == nil, !hasSelection { options.isLastCommand = true }

        sleepUnlessInterrupted(for: Self.controllerDelay)
        let story = try loadStory(options)
        if command.format == .html {
            let svg = try Self.svg(of: story)
            try deliver(story.html(svg: svg), for: command)
        } else {
            let width = textWidth(for: command, orElse: Self.defaultStoryColumns)
            try deliver(story.diagram, story.text(width: width), for: command)
        }
    }

    /// Empty if no member answers, or if Kubernetes has done nothing.
    func kubernetesView() -> String {
        guard !cluster.runningMemberNames.isEmpty else { return "" }
        guard let story = try? loadStory(StoryOptions()), let svg = try? Self.svg(of: story) else { return "" }
        return story.viewForReplay(svg: svg)
    }

    private func loadStory(_ options: StoryOptions) throws(PlaygroundError) -> Story {
        // A member that is cut off has an old history.
        var settings = cluster.clientSettings
        let responding = statuses().filter { $0.reply != nil }
        if let newest = responding.max(by: { $0.revision < $1.revision }) {
            settings.endpoints = [newest.member.clientURL]
        }

        do throws(StoryError) {
            let history = try KeyHistory(asking: settings, around: options.revisions)
            guard history.hasKubernetes else {
                throw StoryError("Kubernetes has written nothing here lately. `playground --kubernetes` starts it")
            }
            let conflicts = try WriteConflict.all(inTraces: [cluster.traceDirectory])
            return try Story(history, refusals: conflicts, options)
        } catch { throw PlaygroundError(error.description) }
    }

    private static func svg(of story: Story) throws(PlaygroundError) -> String {
        let output = try rendered(story.diagram, as: .svg)
        return output.view.lossyText
    }
}
