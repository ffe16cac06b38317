// ScriptedDisaster.swift: the one disaster that we wrote by hand.
//
// The search (Adversary.swift) plays a handful of episodes in at most three members. Losing a write to a torn commit
// index takes four members, two membership changes and a crash at just the right moment, which is out of its reach. So
// these steps are scripted, in the format of SavedSteps.swift. They still run on the real members, and only count as a
// disaster if the client sees one without the rule and none with it.
//
// READ NEXT  DisasterReport.swift

extension Disaster {
    /// The leader replaces n2 with n4. n3 receives both changes but loses its commit index, and is then elected by n2.
    static let tornCatchUp = """
        members 4
        add n4 at n1
        deliver app n1 n2 0
        deliver appResp n2 n1 0
        remove n2 at n1
        deliver app n1 n2 0
        deliver appResp n2 n1 0
        hang n3
        deliver app n1 n3 2
        deliver app n1 n3 0
        deliver app n1 n4 0
        deliver appResp n4 n1 0
        deliver app n1 n4 0
        deliver appResp n4 n1 0
        put n1
        deliver app n1 n4 0
        deliver appResp n4 n1 0
        tear n3
        timeout n3
        deliver vote n3 n2 0
        deliver voteResp n2 n3 0
        end
        """
}
