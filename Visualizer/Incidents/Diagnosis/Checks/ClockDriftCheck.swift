// ClockDriftCheck.swift: working out whose clock is wrong.
//
// A member only warns about clock drift when its own clock is ahead of a peer's. The warning names the peer, even if
// the peer's clock is the correct one. So we split the members into those that warn and those that are named, and blame
// the smaller group: one wrong clock is more likely than several.
//
// READ NEXT  QuotaChecks.swift

import Drawing
import Evidence

extension Diagnosis {
    func findClockDrift() {
        let warnings = evidence[.clockDrift]
        guard let firstWarning = warnings.first else { return }

        let ahead = warnings.members
        let behind = Set(warnings.map(peer(of:))).sorted()
        let isFaultyClockAhead = ahead.count <= behind.count
        let faultyMembers = isFaultyClockAhead ? ahead : behind
        let correctMembers = isFaultyClockAhead ? behind : ahead
        let direction = isFaultyClockAhead ? "ahead" : "behind"
        let drift = driftSeconds(in: firstWarning).asDuration
        report(
            Finding(
                "The clock on \(faultyMembers.asEnglishList) is \(drift) \(direction)",
                about: faultyMembers,
                explanation: "The clock on \(ahead.asEnglishList) is \(drift) ahead of \(behind.asEnglishList). "
                    + "Only the member that is ahead logs the warning, which names its peer. "
                    + "Allow for the offset when you compare their logs.",
                notAtFault: "\(correctMembers.asEnglishList). Clock drift doesn't affect elections or data.",
                citations: [warnings],
                basis: .inferred("This explanation requires the fewest clocks to be wrong."),
                missingEvidence: ahead.count == behind.count ? ["a third clock to break the tie"] : [],
                steps: [
                    .text("Fix time synchronization (NTP) on \(faultyMembers.asEnglishList):"),
                    .command("timedatectl; chronyc tracking"),
                ]))
    }

    private func driftSeconds(in warning: LoggedEvent) -> Double {
        // Early 3.4 releases swap the drift with the round-trip time. etcd only warns about a drift of over a second,
        // so a smaller value means that the fields are swapped.
        let loggedDrift = warning.duration("clock-drift")
        return loggedDrift > 1 ? loggedDrift : warning.duration("rtt")
    }
}
