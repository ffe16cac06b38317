// PlaygroundError.swift: what went wrong, and small files that are read and written as lines.
//
// READ NEXT  StatusTable.swift

import Disk
import EtcdAPI
import Files
import Prompts

/// The message for a command that has failed. Where possible, it says what the user can do.
struct PlaygroundError: Error, CustomStringConvertible {
    let description: String
    /// The error that a member replied with, if that is why the command failed.
    let apiError: APIError?

    init(_ description: String, apiError: APIError? = nil) {
        self.description = description
        self.apiError = apiError
    }
}

/// Reports a mistake in a command like any other problem.
func wrapParseErrors<Value>(_ body: () throws(PromptError) -> Value) throws(PlaygroundError) -> Value {
    do { return try body() } catch { throw PlaygroundError(error.description) }
}

extension FileSystem {
    @discardableResult
    func wrapDiskErrors<Result>(_ body: () throws(DiskError) -> Result) throws(PlaygroundError) -> Result {
        do throws(DiskError) { return try body() } catch { throw PlaygroundError("\(error)") }
    }
}
