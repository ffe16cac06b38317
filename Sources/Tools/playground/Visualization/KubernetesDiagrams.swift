// KubernetesDiagrams.swift: `draw kubernetes`, and a replay's Kubernetes view.
//
// Both show how the Kubernetes components cooperate through etcd, for example to turn a new deployment into pods. That
// sequence of changes is a `Story` (KubernetesStory.swift), and this file gathers its two inputs. Successful writes
// come from a member's revision history. Writes that lost a conflict never got a revision, so they come from the
// traces.
//
// READ NEXT  LogCommands.swift

import Bytes
import Commands
import Drawing
import EtcdAPI
import EtcdCaller
import Files
import Graphviz
import Identifiers
import KubernetesStory

extension Session {
    /// How long we give the controllers to react to a `kubectl` command that has only just finished.
    private static let controllerDelay: Nanoseconds = .milliseconds(500)
    private static let defaultStoryColumns = 100

    /// Runs `draw kubernetes`. By default, it shows the last `kubectl` command and its effects.
    func drawKubernetes(_ command: DrawCommand) throws(PlaygroundError) {
        var options = StoryOptions(command)
        let hasSelection = [.revisions, .name, .namespace, .keys, .all].contains(where: command.has)
        if command.subject == nil, !hasSelection { options.isLastCommand = true }

        sleepUnlessInterrupted(for: Self.controllerDelay)
        let story = try loadStory(options)
        if command.format == .html {
            let svg = try Self.svg(of: story)
            try deliverText(story.html(svg: svg), for: command)
        } else {
            let width = textWidth(for: command, orElse: Self.defaultStoryColumns)
            try deliverDiagram(story.diagram, story.text(width: width), for: command)
            printHints(story.hints, for: command)
        }
    }

    /// Returns the HTML for a replay's Kubernetes view. It's empty if no member responds or Kubernetes hasn't written
    /// anything.
    func kubernetesView() -> String {
        guard !cluster.runningMemberNames.isEmpty else { return "" }
        guard let story = try? loadStory(StoryOptions()), let svg = try? Self.svg(of: story) else { return "" }
        return story.viewForReplay(svg: svg)
    }

    private func loadStory(_ options: StoryOptions) throws(PlaygroundError) -> Story {
        // Read from the member with the highest revision, since a partitioned member's history is stale.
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
            return try Story(history, conflicts: conflicts, options)
        } catch { throw PlaygroundError(error.description) }
    }

    private static func svg(of story: Story) throws(PlaygroundError) -> String {
        let output = try rendered(story.diagram, as: .svg)
        return output.view.lossyText
    }
}
