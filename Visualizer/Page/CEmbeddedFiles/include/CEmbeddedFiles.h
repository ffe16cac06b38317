// CEmbeddedFiles.h: the files that are part of the programs. EmbeddedFiles.swift is the wrapper.

/// The text of the file with this name, which ends with a zero byte and is never freed. NULL if there is no such file.
const char *embedded_file(const char *name);
