// PlaygroundError.swift: what went wrong, and small files that are read and written as lines.
//
// READ NEXT  StatusTable.swift

import Bytes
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
    func fileExists(_ path: String) -> Bool { ((try? status(of: path)) ?? nil) != nil }

    /// The lines of a small file. Nil if it cannot be read.
    func lines(of path: String) -> [String]? {
        let text = try? contents(of: path, limit: 1 << 20).lossyText
        return text?.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map(String.init)
    }

    func write(_ lines: [String], to path: String) throws(PlaygroundError) {
        let text = ByteSlice(utf8: lines.map { $0 + "\n" }.joined())
        try wrapDiskErrors { () throws(DiskError) in try open(path, .replacing).write(text.view, at: 0) }
    }

    /// Writes a file that other users may read.
    func writeWorldReadable(_ bytes: ByteView, as path: String) throws(PlaygroundError) {
        var how = OpenMode.replacing
        how.permissions = .shared
        try wrapDiskErrors { () throws(DiskError) in try open(path, how).write(bytes, at: 0) }
    }

    /// Removes a directory with everything in it.
    func removeAll(_ path: String) throws(PlaygroundError) {
        try wrapDiskErrors { () throws(DiskError) in try removeTree(path) }
    }

    @discardableResult
    func wrapDiskErrors<Result>(_ body: () throws(DiskError) -> Result) throws(PlaygroundError) -> Result {
        do throws(DiskError) { return try body() } catch { throw PlaygroundError("\(error)") }
    }
}
