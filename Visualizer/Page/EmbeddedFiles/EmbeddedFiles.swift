// EmbeddedFiles.swift: the HTML, CSS, JavaScript and text that a program contains. START HERE.
//
// A program stays a single file. The package manager can embed resources, too, but as arrays in Swift, which took more
// than a minute to compile. To add a file, list it in CEmbeddedFiles/files.c.

import CEmbeddedFiles

package func embeddedFile(_ name: String) -> String {
    // SAFETY: the text is a constant that ends with a zero byte.
    guard let text = unsafe embedded_file(name) else { preconditionFailure("files.c does not list \(name)") }
    return unsafe String(cString: text)
}
