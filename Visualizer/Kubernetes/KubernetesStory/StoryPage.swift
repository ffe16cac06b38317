// StoryPage.swift: a story as a replay, in which the reader steps through the revisions.
//
// The page shows the diagram and the current step: who wrote it and how we know, the changed fields, and the object
// as YAML. Steps.html has the controls. The style and Elements.js are those of the replay of traces, and that replay can
// contain this page as one more view.

import Bytes
import Diagrams
import EmbeddedFiles
import JSON
import Kubernetes
import Replay

extension Story {
    /// `svg` is the rendered `diagram`.
    package func html(svg: String) -> String {
        let diagram = svg.firstRange(of: "<svg").map { svg[$0.lowerBound...] } ?? ""
        var json = JSONWriter()
        json.value(.array(steps.map(data)))
        let data = json.finish()
        return """
            \(embeddedFile("Steps.html"))
            <style>\(ReplayPage.style)\(embeddedFile("Steps.css"))</style>
            <template id="picture">\(diagram)</template>
            <script id="steps" type="application/json">\(data.view.lossyText.replacing("<", with: "\\u003c"))</script>
            \(ReplayPage.scripts(["Steps.js", "Elements.js"]))

            """
    }

    /// What to append to a replay of traces, so that it has a button for this story.
    package func viewForReplay(svg: String) -> String {
        let page = html(svg: svg).replacing("&", with: "&amp;").replacing("\"", with: "&quot;")
        return """
            <iframe id="kubernetes-view" title="Kubernetes" hidden srcdoc="\(page.replacing("<", with: "&lt;"))"></iframe>
            \(embeddedFile("Switch.html"))
            """
    }

    private func data(of step: StoryStep) -> JSONValue {
        let text = { (text: String?) in text.map { JSONValue.string(Typography.printable($0)) } ?? .null }
        let number = { (number: Int?) in number.map { JSONValue.number("\($0)") } ?? .null }
        let write = step.write
        let isRefused = step.revision == nil
        let fields = (isRefused ? [] : write.fields).map { JSONValue.array([$0.path, $0.old, $0.new].map(text)) }
        let members: KeyValuePairs<String, JSONValue> = [
            "revision": number(step.revision), "sentence": text(step.sentence), "remark": text(step.detail),
            "certainty": text(step.writer.certainty.rawValue), "reason": text(step.writer.reason),
            "trigger": number(step.trigger), "triggerStep": number(triggerStep(of: step)),
            "key": text(write.key), "previous": number(write.previousRevision), "isDeletion": .bool(write.isDeletion),
            "fields": .array(fields), "yaml": write.yaml.map { .string($0.clipped(to: 50_000)) } ?? .null,
        ]
        return .object(members.map { JSONValue.Member($0, $1) })
    }
}
