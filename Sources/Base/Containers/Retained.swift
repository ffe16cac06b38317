// Retained.swift: keeping a value of any type allocated, to decide when it is freed.
//
// `Any` would do the same, but the Swift that runs in a browser does not have it.

/// The value is freed when the last copy of this struct is.
public struct Retained {
    private let keep: () -> Void

    public init<Value>(_ value: Value) { keep = { withExtendedLifetime(value) {} } }
}
