// CEmbeddedFiles.h: access to the files embedded in our binaries. EmbeddedFiles.swift is the Swift wrapper.

/// The text of the file with this name, which ends with a zero byte and is never freed. NULL if there is no such file.
const char *embedded_file(const char *name);
