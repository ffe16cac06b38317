// SystemClock.swift: the machine's clocks.
//
// The wall clock shows the time of day, but it jumps when it is adjusted. The monotonic clock never goes back, but it
// only measures intervals. The order of log entries and revisions never depends on a clock.
//
// COST     About 20 ns. Linux provides the time in memory that is shared with every process (vDSO), so no system call
//          is needed.
// READ NEXT  StandardStreams.swift

import CFiles
import SystemLibc

package enum SystemClock {
    /// Nanoseconds since an arbitrary moment. Never decreases.
    package static var monotonicNanoseconds: UInt64 {
        let time = read(files_monotonic_clock)
        // Neither value is negative, and the sum overflows after 584 years. Overflow checks would add measurably to the
        // cost.
        return UInt64(truncatingIfNeeded: time.tv_sec) &* 1_000_000_000 &+ UInt64(truncatingIfNeeded: time.tv_nsec)
    }

    package static var millisecondsSinceBoot: Int64 { Int64(nanosecondsSinceBoot / 1_000_000) }

    /// The time since the machine booted. Unlike Linux's monotonic clock, this keeps counting while it's suspended.
    package static var nanosecondsSinceBoot: UInt64 {
        let time = read(files_boot_clock)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }

    /// The CPU time that this thread has used, in nanoseconds.
    package static var threadNanoseconds: UInt64 {
        let time = read(CLOCK_THREAD_CPUTIME_ID)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }

    /// Nanoseconds since 1970 in UTC, as accurate as the machine's clock.
    package static var wallNanoseconds: Int64 {
        let time = read(CLOCK_REALTIME)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    /// The local time zone's offset from UTC at the given time, in nanoseconds.
    package static func localOffset(at wallNanoseconds: Int64) -> Int64 {
        var seconds = time_t(wallNanoseconds / 1_000_000_000)
        // SAFETY: localtime_r reads the first value, and fills the second one or leaves it at zero.
        var parts = unsafe tm()
        unsafe _ = localtime_r(&seconds, &parts)
        return unsafe Int64(parts.tm_gmtoff) * 1_000_000_000
    }

    private static func read(_ clock: clockid_t) -> timespec {
        var time = timespec()
        // SAFETY: clock_gettime fills the structure. It fails only for clocks that do not exist.
        unsafe _ = clock_gettime(clock, &time)
        return time
    }
}
