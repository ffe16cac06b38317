// StandardInput.swift: values, lines and passwords that the user types or pipes into the tool.
//
// READ NEXT  CommandFailure.swift

package import Bytes
internal import Files

package enum StandardInput {
    private static let controlC: UInt8 = 3
    private static let controlD: UInt8 = 4
    private static let backspace: UInt8 = 8
    private static let delete: UInt8 = 127

    /// Reads to the end of the input.
    package static func all() -> ByteSlice {
        var bytes = ByteBuffer()
        while case .bytes(let part) = Keyboard.read() { bytes.append(part) }
        return bytes.slice()
    }

    /// Reads up to the next newline or the end of the input. It reads one byte at a time, so that it doesn't consume
    /// any of the following lines.
    package static func line() -> String {
        var bytes: [UInt8] = []
        while case .bytes(let next) = Keyboard.read(upTo: 1), next != [UInt8(ascii: "\n")] { bytes += next }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Asks for a password, which the terminal does not show. Without a terminal, it is the next line of the input.
    package static func password(_ prompt: String) throws(CommandFailure) -> String {
        StandardStream.error.write(prompt)
        guard Keyboard.isTerminal else { return line() }

        // Raw mode turns off the terminal's echo, but also its line editing, so we handle the control keys ourselves.
        var typed: [UInt8] = []
        let isComplete = Keyboard.raw {
            while case .bytes(let key) = Keyboard.read(upTo: 1) {
                switch key[0] {
                case UInt8(ascii: "\r"), UInt8(ascii: "\n"): return true
                case controlC, controlD: return false
                case backspace, delete:
                    // Remove all bytes of the last character.
                    while let byte = typed.popLast(), UTF8.isContinuation(byte) {}
                default: typed += key
                }
            }
            return false
        }
        StandardStream.error.write("\n")
        guard isComplete else { throw CommandFailure("no password was given") }
        return String(decoding: typed, as: UTF8.self)
    }
}

/// Splits standard input into commands, one per line.
package struct InputLines {
    /// Input that we've read but haven't returned as a line yet.
    private var buffer: [UInt8] = []

    package init() {}

    package mutating func append(_ bytes: [UInt8]) { buffer += bytes }

    /// Removes and returns the first buffered line, without blocking. Nil if there's no complete line yet.
    package mutating func take() -> String? {
        guard let end = buffer.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
        defer { buffer.removeFirst(end + 1) }
        return ShellWords.text(ByteSlice(Array(buffer[..<end])))
    }

    /// Waits for a line. Nil at the end of the input. A last line without a newline is ignored, because a command that
    /// was cut off must not be executed.
    package mutating func next() -> String? {
        while true {
            if let line = take() { return line }
            guard case .bytes(let part) = Keyboard.read() else { return nil }
            append(part)
        }
    }
}
