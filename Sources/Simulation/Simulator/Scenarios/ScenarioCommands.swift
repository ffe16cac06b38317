// ScenarioCommands.swift: the scripting language for scenarios, and its parsed form.
//
// A scenario is a short script that says what happens to a simulated cluster. Scenarios drive the exercises and the
// diagrams, and tests compare their transcripts with golden files. For example:
//
//     members n1 n2 n3                three voters, no leader yet
//     elect n1                        n1 starts an election; wait until it is the leader
//     put n1 x=1                      a client sends a put to n1: key x, value 1
//     run 100                         let 100 milliseconds pass
//     partition n1 | n2 n3            cut every link between the groups
//     tick 20                         let 20 ticks of 100 ms pass
//     heal                            restore every link
//     expect x=1 on n1 n2 n3          stop with an error if that is not true
//
// Write one command per line, or several with `;` between them. `#` begins a comment.
//
// Command reference, where A to E are member names:
//
//     members A B C                   create the cluster with these members; only settings may come before it
//     seed N                          the seed of the random generator (default 1)
//     option NAME on|off              prevote, checkquorum, leaseread; before `members`
//     snapshots every N               members save a snapshot after every N entries, and delete the entries before it;
//                                     before `members`
//     conditions reliable|rough       a reliable network, or one that drops, delays and duplicates messages
//     tick N | run N                  let N ticks of 100 ms pass | let N milliseconds pass
//     elect A | campaign A            A starts an election: wait until it leads | do not wait
//     put A K=V                       a client sends a put to A
//     read A K                        a client sends a linearizable read to A (ReadIndex, thesis 6.4)
//     get A K at N                    a client asks A for the value that K had at revision N
//     txn A K=V K=V ...               a client sends A a transaction with these puts
//     delete A K | compact A N        a client asks A to delete K | to discard the revisions before N
//     partition A | B C               cut the links between the groups
//     cut A -> B | heal               cut the link in one direction | restore all links
//     lose N TYPE [A -> B]            drop the next N messages of this type (app, vote, ...)
//     crash A [torn] | restart A      crash A, losing unsynced data; torn: during its next disk operation | start A
//     pause A | resume A              pause the process | let it continue
//     disk A slow N | disk A normal   each fsync on A takes N milliseconds | restore the default latency
//     disk A hangs                    A's fsyncs block until `disk A slow` or `disk A normal`
//     change A +D -B ~E [auto|implicit|explicit]     A proposes: add voter D, remove B, add learner E. `implicit` and
//                                     `explicit` always use a joint configuration (thesis 4.3), `auto` only for
//                                     several changes. After `explicit`, finish the change with `leave`
//     leave A                         A proposes to leave the joint configuration
//     transfer A -> B                 leader A transfers the leadership to B (thesis 3.10)
//     show                            print one line per member: role, term, log, commit index, applied index
//     say TEXT                        print a line
//     expect leader A | expect no leader
//     expect ROLE A B ...             follower, candidate, pre-candidate, learner, down
//     expect K=V on A B ...           the value that these members have applied
//     expect commit N on A B ...      the commit index of these members
//     expect voters A B C             the voters according to the leader, or to every member if there's no leader
//
// READ NEXT  ScenarioParser.swift

package import RaftMessages

/// One parsed command of a scenario.
package struct ScenarioCommand: Hashable, Sendable {
    package var action: Action
    /// The original text, for the transcript.
    package var text: String
    /// The line number in the script, starting at 1.
    package var line: Int

    package init(action: Action, text: String, line: Int) {
        self.action = action
        self.text = text
        self.line = line
    }

    /// A Raft feature that the `option` command turns on or off. Raw values here and below are the script's keywords.
    package enum Option: String, CaseIterable, Sendable {
        case preVote = "prevote"
        case checkQuorum = "checkquorum"
        case leaseRead = "leaseread"
    }

    /// The kind of network that the `conditions` command selects.
    package enum NetworkQuality: String, CaseIterable, Sendable {
        case reliable
        case rough
    }

    /// A member's Raft role, extended with cases for non-voting members and stopped processes.
    package enum Role: String, Sendable {
        case follower
        case preCandidate = "pre-candidate"
        case candidate
        case leader
        case learner
        case down
    }

    /// One argument of the `change` command, such as `+n4`.
    package struct MemberChange: Hashable, Sendable {
        let type: ConfChangeType
        let member: String

        package init(_ type: ConfChangeType, _ member: String) {
            self.type = type
            self.member = member
        }
    }

    /// One argument of the `txn` command, such as `x=1`.
    package struct Put: Hashable, Sendable {
        let key: String
        let value: String

        package init(_ key: String, _ value: String) {
            self.key = key
            self.value = value
        }
    }

    /// The commands listed at the top of this file. Strings are member names, unless their label or comment says
    /// otherwise.
    package enum Action: Hashable, Sendable {
        case members([String])
        case seed(UInt64)
        case option(Option, on: Bool)
        case snapshots(every: Int)
        case conditions(NetworkQuality)
        case tick(Int)
        case run(Int)
        case elect(String)
        case campaign(String)
        case put(at: String, key: String, value: String)
        case read(at: String, key: String)
        case get(at: String, key: String, revision: Int)
        case txn(at: String, [Put])
        case delete(at: String, key: String)
        case compact(at: String, revision: Int)
        case partition([[String]])
        case cut(from: String, to: String)
        case heal
        /// `from` and `to` are both nil to drop messages on any link.
        case lose(count: Int, type: String, from: String?, to: String?)
        case crash(String, torn: Bool)
        case restart(String)
        case pause(String)
        case resume(String)
        /// `syncTime` is the fsync latency in milliseconds, or nil for the default.
        case disk(String, syncTime: ClosedRange<Int>?)
        case change(at: String, [MemberChange], ConfChangeTransition)
        case leave(String)
        case transfer(from: String, to: String)
        case show
        /// The text to print.
        case say(String)
        /// Nil if there should be no leader.
        case expectLeader(String?)
        case expectRole(Role, of: [String])
        case expectValue(key: String, value: String, on: [String])
        case expectCommit(UInt64, on: [String])
        case expectVoters([String])
    }
}

/// Why a scenario stopped: an invalid command, a failed expectation or a violated invariant.
package struct ScenarioError: Error, Hashable, Sendable, CustomStringConvertible {
    package var line: Int
    /// What is wrong, and how to correct it.
    package var reason: String

    package var description: String { "line \(line): \(reason)" }
}
