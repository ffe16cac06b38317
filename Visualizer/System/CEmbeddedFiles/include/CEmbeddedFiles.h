// CEmbeddedFiles.h: access to the files embedded in our binaries. EmbeddedFiles.swift is the Swift wrapper.

/// Returns the named file's contents as a static, null-terminated string, or NULL if there is no such file.
const char *embedded_file(const char *name);
