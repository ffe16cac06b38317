// PlaygroundError.swift: the error that every playground command throws.
//
// A failed command ends with a message for the user, so errors from other modules are converted to this one type.
//
// READ NEXT  StateFiles.swift

import Commands
import Disk
import EtcdAPI
import Files

/// Why a command failed. Where possible, the message also says what to do next.
struct PlaygroundError: Error, CustomStringConvertible {
    let description: String
    /// The error that a member replied with, if that is why the command failed.
    let apiError: APIError?

    init(_ description: String, apiError: APIError? = nil) {
        self.description = description
        self.apiError = apiError
    }
}

/// Runs `body`, converting a syntax error in the user's command to a `PlaygroundError`.
func wrapParseErrors<Value>(_ body: () throws(PromptError) -> Value) throws(PlaygroundError) -> Value {
    do { return try body() } catch { throw PlaygroundError(error.description) }
}

extension FileSystem {
    /// Runs `body`, converting a file or process error to a `PlaygroundError`.
    @discardableResult
    func wrapDiskErrors<Result>(_ body: () throws(DiskError) -> Result) throws(PlaygroundError) -> Result {
        do throws(DiskError) { return try body() } catch { throw PlaygroundError("\(error)") }
    }
}
