// EmbeddedFiles.swift: the HTML, CSS, JavaScript and text files compiled into our binaries. START HERE.
//
// Embedding these files lets each tool ship as a single binary. Swift Package Manager can embed resources too, but it
// turns them into Swift arrays, which took more than a minute to compile. We use C's #embed directive instead.
//
// To add a file, list it in CEmbeddedFiles/files.c.

import CEmbeddedFiles

/// Returns the contents of an embedded file, given its name without a directory. Traps if there is no such file.
package func embeddedFile(_ name: String) -> String {
    // SAFETY: the pointer refers to a static, null-terminated string.
    guard let text = unsafe embedded_file(name) else { preconditionFailure("files.c does not list \(name)") }
    return unsafe String(cString: text)
}
