// Retained.swift: keeping a value of any type alive, to control when it's freed.
//
// `Any` would do the same job, but Embedded Swift, which we use in the browser, doesn't support it. Capturing the value
// in a closure erases its type instead.

/// Keeps a value alive until the last copy of this struct is destroyed.
public struct Retained {
    private let keep: () -> Void

    public init<Value>(_ value: Value) { keep = { withExtendedLifetime(value) {} } }
}
