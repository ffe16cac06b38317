// Problem.swift: what went wrong, and small files that are read and written as lines.
//
// READ NEXT  StatusTable.swift

import Bytes
import Disk
import EtcdAPI
import Files
import Prompts

/// The message for a command that has failed. Where possible, it says what the user can do.
struct Problem: Error, CustomStringConvertible {
    let description: String
    /// The error that a member replied with, if that is why the command failed.
    let apiError: APIError?

    init(_ description: String, apiError: APIError? = nil) {
        self.description = description
        self.apiError = apiError
    }
}

/// Reports a mistake in a command like any other problem.
func checking<Value>(_ body: () throws(Mistake) -> Value) throws(Problem) -> Value {
    do { return try body() } catch { throw Problem(error.description) }
}

extension FileSystem {
    func contains(_ path: String) -> Bool { ((try? status(of: path)) ?? nil) != nil }

    /// The lines of a small file. Nil if it cannot be read.
    func lines(of path: String) -> [String]? {
        let text = try? contents(of: path, limit: 1 << 20).lossyText
        return text?.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map(String.init)
    }

    func write(_ lines: [String], to path: String) throws(Problem) {
        let text = ByteSlice(utf8: lines.map { $0 + "\n" }.joined())
        try attempt { () throws(DiskError) in try open(path, .replacing).write(text.view, at: 0) }
    }

    /// Writes a file that other users may read.
    func publish(_ bytes: ByteView, as path: String) throws(Problem) {
        var how = OpenMode.replacing
        how.permissions = .shared
        try attempt { () throws(DiskError) in try open(path, how).write(bytes, at: 0) }
    }

    /// Removes a directory with everything in it.
    func removeAll(_ path: String) throws(Problem) {
        try attempt { () throws(DiskError) in try removeTree(path) }
    }

    @discardableResult
    func attempt<Result>(_ body: () throws(DiskError) -> Result) throws(Problem) -> Result {
        do throws(DiskError) { return try body() } catch { throw Problem("\(error)") }
    }
}
