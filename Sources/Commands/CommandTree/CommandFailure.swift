// CommandFailure.swift: the error that a command throws, with a message for the user and an exit code for scripts.
//
//     1     the server has rejected the request, or another error
//     2     no connection, or the login failed; also any error of `lease list` and `lease timetolive`
//     3     the command has read invalid text from its input
//     4     an unknown output format, sort order or similar
//     5     a file could not be written, or the server ended a watch
//     128   missing or invalid arguments
//
// READ NEXT  Help.swift

package struct CommandFailure: Error, Sendable {
    /// The kinds of failure. Each raw value is an exit code from the table above.
    package enum Cause: Int32, Sendable {
        case general = 1
        case connection = 2
        case input = 3
        case unsupported = 4
        case interrupted = 5
        case arguments = 128
    }

    package let message: String
    /// Advice on what to do next, printed below the message.
    package private(set) var hint: String?
    package let exitCode: Int32
    /// The error behind the message, if any, for callers that need to tell failures apart.
    package private(set) var underlyingError: (any Error)?

    package init(_ message: String, _ cause: Cause = .general, hint: String? = nil, underlyingError: (any Error)? = nil)
    {
        self.message = message
        self.hint = hint
        self.underlyingError = underlyingError
        exitCode = cause.rawValue
    }

    /// Creates a failure with a specific exit code, such as a child process's. Omit the message if the command has
    /// already printed the reason.
    package init(_ message: String = "", exitCode: Int32) {
        self.message = message
        self.exitCode = exitCode
    }

    /// Adds the command's example as a hint, if this is an argument error that has no hint yet.
    func addingExample(from invocation: Invocation) -> CommandFailure {
        guard hint == nil, exitCode == Cause.arguments.rawValue, let example = invocation.command?.example else {
            return self
        }
        var copy = self
        copy.hint = "Example: \(example)"
        return copy
    }

    /// What to print to standard error.
    var text: String {
        guard !message.isEmpty else { return "" }
        guard let hint else { return "Error: \(message)\n" }
        return "Error: \(message)\n\(hint)\n"
    }
}

/// Runs `body`, and converts any error it throws to a `CommandFailure`.
package func attempt<Value: ~Copyable>(
    failingAs cause: CommandFailure.Cause = .general, _ body: () throws -> Value
) throws(CommandFailure) -> Value {
    do {
        return try body()
    } catch let failure as CommandFailure {
        throw failure
    } catch { throw CommandFailure("\(error)", cause, underlyingError: error) }
}
