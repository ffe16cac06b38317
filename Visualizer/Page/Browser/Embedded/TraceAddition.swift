// TraceAddition.swift: lets the browser build interpolate the Trace module's enums into strings.
//
// Regular Swift prints an enum case's name through reflection, which Embedded Swift lacks. The enums in trace events
// all conform to `TraceWord` and know their own names, so we use those. Browser/build adds this file to that module.

extension DefaultStringInterpolation {
    package mutating func appendInterpolation(_ word: some TraceWord) { appendLiteral(word.name.description) }
}
