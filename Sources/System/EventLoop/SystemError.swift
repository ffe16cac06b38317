// SystemError.swift: errors of network calls.
//
// The kernel returns only a number, which does not help an operator. These errors name the failed call and the address
// or path, include the kernel's message, and in common cases suggest what to do.

internal import CUV

/// A failed system call.
package struct SystemError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The operation, for example `listen`, `connect` or `read`.
    package let call: String
    /// The address or path.
    package let subject: String
    /// The error number, negative as in libuv.
    package let code: Int32

    package init(call: String, subject: String, code: Int32) {
        self.call = call
        self.subject = subject
        self.code = code
    }

    package var description: String {
        "\(call) \(subject): \(Self.text(code))" + (remedy.map { ". \($0)" } ?? "")
    }

    /// Only the kernel's message, in the form that Go prints after the name of the call.
    package var reason: String { Self.text(code) }

    /// Whether no process is listening on the address. Connecting later may succeed.
    package var isConnectionRefused: Bool { code == UV_ECONNREFUSED.rawValue }

    /// Whether another process already uses the address.
    package var isAddressInUse: Bool { code == UV_EADDRINUSE.rawValue }

    /// Advice for the operator, if this is a common error.
    private var remedy: String? {
        switch code {
        case UV_EADDRINUSE.rawValue:
            "Another process is using this address: stop it, or choose another address"
        case UV_EACCES.rawValue:
            "This user has no permission: choose a port above 1023, or a directory that is writable"
        case UV_EADDRNOTAVAIL.rawValue:
            "No interface of this machine has that address: check it with `ip addr` or `ifconfig`"
        case UV_EMFILE.rawValue, UV_ENFILE.rawValue:
            "The process has too many open files: raise the limit (`ulimit -n`)"
        case UV_ECONNREFUSED.rawValue:
            "No server is listening there: check that it is running and that this is its address"
        case UV_EAI_NONAME.rawValue:
            "This host name is unknown: check the spelling and the name server"
        default: nil
        }
    }

    static func text(_ code: Int32) -> String {
        // SAFETY: uv_strerror returns a string that is never freed. For unknown numbers it leaks a few bytes, which
        // happens rarely if at all.
        unsafe String(cString: uv_strerror(code))
    }

    /// libuv reports the end of a stream like an error.
    static var endOfFile: Int32 { UV_EOF.rawValue }
}
