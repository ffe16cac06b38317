// StoryPage.swift: renders a story of Kubernetes writes as a web page that you can step through.
//
// The page shows the sequence diagram along with details of the current step: who wrote it and how we know, which
// fields changed, and the object as YAML. It's a single file that contains the markup (Steps.html), the diagram as SVG,
// the steps as JSON and the script that connects them (Steps.js).
//
// It shares its style sheet with the trace replay (ReplayPage.swift), which can also embed it as an extra view.

import Bytes
import Drawing
import EmbeddedFiles
import JSON
import Kubernetes
import Replay

extension Story {
    /// Every step carries a copy of its object, so we clip large ones to limit the page's size.
    private static let yamlLengthLimit = 50_000

    /// Returns the complete page. `svg` is the rendered `diagram`.
    package func html(svg: String) -> String {
        // Drop anything before the root element, since an XML prolog doesn't belong inside HTML.
        let diagram = svg.firstRange(of: "<svg").map { svg[$0.lowerBound...] } ?? ""

        // Escape "<" so that a stored value can't close the script element and inject markup.
        var writer = JSONWriter()
        writer.value(.array(steps.map(json)))
        let buffer = writer.finish()
        let stepsJSON = buffer.view.lossyText.replacing("<", with: "\\u003c")

        return """
            \(embeddedFile("Steps.html"))
            <style>\(ReplayPage.style)\(embeddedFile("Steps.css"))</style>
            <template id="diagram-template">\(diagram)</template>
            <script id="steps" type="application/json">\(stepsJSON)</script>
            \(ReplayPage.scripts(["Steps.js", "Elements.js"]))

            """
    }

    /// Returns HTML to append to a trace replay: this page in a hidden iframe, and a button that switches to it.
    package func viewForReplay(svg: String) -> String {
        let escapedPage = html(svg: svg)
            .replacing("&", with: "&amp;")
            .replacing("\"", with: "&quot;")
            .replacing("<", with: "&lt;")
        return """
            <iframe id="kubernetes-view" title="Kubernetes" hidden srcdoc="\(escapedPage)"></iframe>
            \(embeddedFile("Switch.html"))
            """
    }

    /// Encodes a step for Steps.js. KubernetesData.js documents the fields.
    private func json(for step: StoryStep) -> JSONValue {
        func text(_ value: String?) -> JSONValue {
            guard let value else { return .null }
            return .string(Typography.printable(value))
        }
        func number(_ value: Int?) -> JSONValue {
            guard let value else { return .null }
            return .number("\(value)")
        }

        // A rejected step changed nothing. Its `write` is the one that it conflicted with.
        let write = step.write
        let changedFields = step.isRejected ? [] : write.fields
        let fields = changedFields.map { JSONValue.array([text($0.path), text($0.old), text($0.new)]) }
        let yaml = write.yaml?.clipped(to: Self.yamlLengthLimit)

        let members: KeyValuePairs<String, JSONValue> = [
            "revision": number(step.revision),
            "caption": text(step.sentence),
            "detail": text(step.detail),
            "certainty": text(step.writer.certainty.rawValue),
            "evidence": text(step.writer.evidence.explanation),
            "triggerRevision": number(step.trigger),
            "triggerStep": number(triggerStep(of: step)),
            "key": text(write.key),
            "previousRevision": number(write.previousRevision),
            "isDeletion": .bool(write.isDeletion),
            "fields": .array(fields),
            "yaml": yaml.map(JSONValue.string) ?? .null,
        ]
        return .object(members.map { JSONValue.Member($0, $1) })
    }
}
