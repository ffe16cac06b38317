// LogTests.swift: the server's log levels, rotation and throttling, and its handwritten timestamp formatter.

import EtcdServer
import Foundation
import ServerProcess
import ServerSettings
import TestSupport
import Testing

@Suite("Server log")
struct LogTests {
    @Test("levels are ordered and have the same names as in etcd")
    func levelsMatchEtcd() {
        #expect(
            ServerLog.Level.allCases.map(\.rawValue) == ["debug", "info", "warn", "error", "dpanic", "panic", "fatal"])
        #expect(ServerLog.Level.warn > .info)
    }

    @Test("the log file is rotated at its size limit, and the oldest backups are deleted")
    func rotationDeletesOldBackups() throws {
        let directory = try TemporaryDirectory()
        var settings = Settings()
        settings.logOutputs = [directory["etcd.log"]]
        settings.logFormat = "console"
        settings.rotatesLog = true
        settings.logRotation = #"{"maxsize": 1, "maxbackups": 2}"#
        // The log of another member, which must not be deleted.
        try Data().write(to: URL(fileURLWithPath: directory["etcd-1.log"]))
        // A backup from an earlier year, which must be deleted.
        try Data().write(to: URL(fileURLWithPath: directory["etcd-1999-12-31T23-59-59.000.log"]))
        let log = try ServerLog(level: .info, settings)

        // Logging 4.5 MB rotates the 1 MiB file four times, but only two backups may remain.
        let padding = String(repeating: "m", count: 100_000)
        for number in 0..<45 {
            log.info("line \(number)") { $0.text("padding", padding, maxBytes: .max) }
            // The names of the files contain the time in milliseconds.
            usleep(1000)
        }
        let files = directory.list("")
        #expect(files.count == 4 && files.first == "etcd-1.log" && files.last == "etcd.log")
        let current = try String(contentsOfFile: directory["etcd.log"], encoding: .utf8)
        #expect(current.hasSuffix("\tline 44\t{\"padding\":\"\(padding)\"}\n") && current.utf8.count < 1 << 20)
        settings.logRotation = "x"
        #expect(throws: SettingsError.self) { try ServerLog(level: .info, settings) }
    }

    @Test("logs can be written to a pipe, such as a container's standard output")
    func loggingToPipe() throws {
        let pipe = Pipe()
        var settings = Settings()
        settings.logOutputs = ["/dev/fd/\(pipe.fileHandleForWriting.fileDescriptor)"]
        let log = try ServerLog(level: .info, settings)
        log.info("hello")
        log.flush()
        // Without this, a missing line would block the test.
        try pipe.fileHandleForWriting.write(contentsOf: Data("end\n".utf8))
        #expect(String(decoding: pipe.fileHandleForReading.availableData, as: UTF8.self).contains("\"msg\":\"hello\""))
    }

    @Test("rotated log files are compressed, and their names and timestamps use local time")
    func rotatedFilesAreCompressed() throws {
        let directory = try TemporaryDirectory()
        // The file has room for the server's first line, but not for all that it logs at startup.
        let earlierLog = Data(repeating: UInt8(ascii: "\n"), count: (1 << 20) - 1500)
        try earlierLog.write(to: URL(fileURLWithPath: directory["etcd.log"]))
        let rotation = #"{"maxsize": 1, "localtime": true, "compress": true}"#
        let server = try ServerProcess(
            Program.ours, in: directory,
            flags: [
                "--enable-log-rotation", "--log-outputs", directory["etcd.log"], "--log-rotation-config-json", rotation,
            ],
            shell: "export TZ=JST-9")
        var rotatedFiles: [String] = []
        try server.process.wait(for: "the first log file to be compressed") {
            rotatedFiles = directory.list("").filter { $0.hasPrefix("etcd-") }
            return rotatedFiles.count == 1 && rotatedFiles[0].hasSuffix(".log.gz")
        }
        let formatter = DateFormatter()
        formatter.locale = Locale(identifier: "en_US_POSIX")
        formatter.timeZone = TimeZone(secondsFromGMT: 9 * 3600)
        formatter.dateFormat = "'etcd-'yyyy-MM-dd'T'HH-mm-ss.SSS'.log.gz'"
        let time = try #require(formatter.date(from: rotatedFiles[0]))
        #expect(abs(time.timeIntervalSinceNow) < 60, "\(rotatedFiles)")
        let text = try runCommand(["gunzip", "-c", directory[rotatedFiles[0]]]).text
        #expect(text.contains("+0900\",\"caller\":"))
        #expect(text.count > earlierLog.count && text.contains("\"msg\":\"Running: \"") && text.hasSuffix("}\n"))
    }

    @Test("rejected connections are logged once per second for each host and error, with an attempt count")
    func rejectionLogsAreThrottled() {
        var throttle = RejectionLogThrottle()

        // Twenty attempts per second for three seconds. The first is logged at once.
        let times = stride(from: UInt64(5_000_000_000), to: 8_000_000_000, by: 50_000_000)
        let attemptCounts = times.compactMap { throttle.add(from: "10.0.0.2", "wrong name", at: $0) }
        #expect(attemptCounts == [1, 20, 20])
        #expect(throttle.add(from: "10.0.0.2", "expired", at: 8_000_000_000) == 1)
        #expect(throttle.add(from: "10.0.0.3", "wrong name", at: 8_000_000_000) == 1)

        // Throttling still works after many different hosts.
        for host in 0..<1000 { #expect(throttle.add(from: "\(host)", "wrong name", at: 8_000_000_000) == 1) }
        #expect(throttle.add(from: "999", "wrong name", at: 8_000_000_001) == nil)
    }

    @Test("timestamps from 1906 to 2255 are formatted the same way as by Foundation")
    func timestampFormatting() {
        let formatter = DateFormatter()
        formatter.locale = Locale(identifier: "en_US_POSIX")
        formatter.timeZone = TimeZone(identifier: "UTC")
        formatter.dateFormat = "yyyy-MM-dd'T'HH:mm:ss"
        var seconds: Int64 = -2_000_000_000
        while seconds < 9_000_000_000 {
            let expected = formatter.string(from: Date(timeIntervalSince1970: Double(seconds)))
            #expect(RFC3339Time.text(seconds * 1_000_000_000 + 7_080_999) == expected + ".007080Z")

            // Step by just under 37 days, so both the date and the time of day vary.
            seconds += 86_399 * 37
        }
        #expect(RFC3339Time.preciseText(1_000_000_120) == "1970-01-01T00:00:01.00000012Z")
        #expect(RFC3339Time.preciseText(1_000_000_000) == "1970-01-01T00:00:01Z")
    }

    @Test("RFC 3339 timestamps are parsed with any UTC offset, and malformed ones are rejected")
    func timestampParsing() {
        #expect(RFC3339Time.parse("1970-01-01T00:00:01.5Z") == 1_500_000_000)
        #expect(RFC3339Time.parse("1970-01-01T09:00:01.500+09:00") == 1_500_000_000)
        #expect(RFC3339Time.parse("1969-12-31T20:30:01-03:30") == 1_000_000_000)
        for text in ["", "1970-01-01", "1970-01-01T00:00:01", "1970-13-01T00:00:01Z"] {
            #expect(RFC3339Time.parse(text) == nil)
        }
    }
}
