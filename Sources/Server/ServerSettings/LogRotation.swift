// LogRotation.swift: parses `--log-rotation-config-json`.
//
// With `--enable-log-rotation`, the server starts a new log file whenever the current one gets too large, and can
// compress or delete the old ones (LogFile.swift). This applies to the server's logs, not to the write-ahead log.
//
// READ NEXT  InitialCluster.swift

internal import JSON

/// When to rotate the log file, and how to keep the rotated files.
package struct LogRotation: Sendable {
    package static let defaultText =
        #"{"maxsize": \#(defaultMegabytes), "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}"#

    private static let defaultMegabytes = 100
    private static let bytesPerMegabyte = 1 << 20

    // The largest values we accept. These are sanity limits, far above any useful setting.
    private static let megabyteLimit = 1 << 20
    private static let dayLimit = 100 * 365
    private static let fileLimit = 1 << 20

    /// The size at which the file is rotated.
    package private(set) var maxBytes = defaultMegabytes * bytesPerMegabyte
    /// How many days to keep rotated files; 0 means forever.
    package private(set) var maxDays = 0
    /// How many rotated files to keep; 0 means all.
    package private(set) var maxFiles = 0
    /// Whether the timestamps in rotated files' names use local time instead of UTC.
    package private(set) var usesLocalTime = false
    package private(set) var compresses = false

    /// Parses a JSON object like `defaultText`. Missing keys keep their defaults.
    package init(parsing text: String) throws(SettingsError) {
        let json: JSONValue
        do throws(JSONError) {
            json = try JSONValue(parsing: text)
        } catch {
            throw SettingsError("improperly formatted log rotation config: \(error)")
        }

        func number(_ name: String, upTo limit: Int) throws(SettingsError) -> Int {
            guard let value = json[name] else { return 0 }
            guard let number = value.integer(Int.self), (0...limit).contains(number) else {
                throw SettingsError(
                    "improperly formatted log rotation config: \(name) must be a number from 0 to \(limit)")
            }
            return number
        }

        let megabytes = try number("maxsize", upTo: Self.megabyteLimit)
        if megabytes > 0 { maxBytes = megabytes * Self.bytesPerMegabyte }
        maxDays = try number("maxage", upTo: Self.dayLimit)
        maxFiles = try number("maxbackups", upTo: Self.fileLimit)
        usesLocalTime = json["localtime"]?.bool == true
        compresses = json["compress"]?.bool == true
    }
}
