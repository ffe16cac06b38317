// TraceAddition.swift: compiled together with the module Trace, so that its enums print their names without reflection.

extension DefaultStringInterpolation {
    package mutating func appendInterpolation(_ word: some TraceWord) { appendLiteral(word.name.description) }
}
