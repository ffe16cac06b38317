// MemberEvents.swift: the events of member.proto as Swift.
//
// Made by MessageGenerator; change Protos/member.proto instead, which also explains the events.

package import Identifiers

/// How a member came by the data that it starts with.
package enum TraceStart: UInt8, TraceWord {
    /// The trace doesn't say.
    case unknown
    /// It continues from where it stopped.
    case restarted
    /// It has no data, and is one of the initial members of its cluster.
    case founded
    /// It has no data, and will get it from the leader of an existing cluster.
    case joined
    /// Its data was restored from a backup, and it's one of the initial members of a new cluster.
    case restored
    /// It was started with `--force-new-cluster`, so it keeps its data and removes all other members.
    case forced

    package static let names: [StaticString] = [
        "unknown",
        "restarted",
        "founded",
        "joined",
        "restored",
        "forced",
    ]
}

/// A sign of trouble that a member can see for itself.
package enum TraceSymptom: UInt8, TraceWord {
    /// `peer` doesn't answer this member's heartbeats, appends or vote requests.
    case peerSilent
    /// Nothing arrives from `peer`, the last leader that this member followed.
    case leaderSilent
    /// The last connection to `peer` has just closed. This has no duration.
    case connectionLost
    /// This member's event loop didn't run. It can only report that afterward.
    case processStalled
    /// WAL writes are waiting for an fsync, and none completes.
    case diskStalled
    /// This leader has uncommitted entries, and its commit index doesn't advance.
    case commitsStalled
    /// This member has committed entries to apply, and its applied index doesn't advance.
    case applyStalled
    /// This leader accepts no proposals, because it's still waiting for its successor to take over.
    case transferStalled
    /// A NOSPACE alarm is active.
    case nospaceAlarm
    /// A CORRUPT alarm is active.
    case corruptAlarm

    package static let names: [StaticString] = [
        "peerSilent",
        "leaderSilent",
        "connectionLost",
        "processStalled",
        "diskStalled",
        "commitsStalled",
        "applyStalled",
        "transferStalled",
        "nospaceAlarm",
        "corruptAlarm",
    ]
}

/// A fault that an experiment injects into a member.
package enum TraceFault: UInt8, TraceWord {
    /// The process is killed. This is the last event of the epoch.
    case crash
    /// The process is killed in the middle of a disk write.
    case tornWrite
    /// The process is suspended and cannot notice it.
    case pause
    /// The suspended process continues.
    case resume
    /// Messages from this member to some others are lost.
    case linksCut
    /// Messages from this member arrive again.
    case linksHealed
    /// Disk syncs take longer than usual.
    case diskSlow
    /// Disk syncs take as long as usual again.
    case diskNormal
    /// Disk syncs do not end.
    case diskHangs
    /// The next disk sync fails, which stops the member.
    case diskFails
    /// Messages to or from some members are delayed or lost. `what` says which.
    case messagesDisturbed
    /// The end of a `messagesDisturbed` with the same `what`.
    case messagesNormal

    package static let names: [StaticString] = [
        "crash",
        "tornWrite",
        "pause",
        "resume",
        "linksCut",
        "linksHealed",
        "diskSlow",
        "diskNormal",
        "diskHangs",
        "diskFails",
        "messagesDisturbed",
        "messagesNormal",
    ]
}

/// Events were dropped, because the writer thread could not keep up or a trace file could not be written. Draw no
/// conclusion from the absence of the missing events. This event has the `seq` of the last event that was lost.
package struct Gap: EventPayload {
    package static var kind: EventKind { EventKind(1, "gap") }
    /// The first missing event.
    package var first: EventSequence = .none
    /// The last missing event.
    package var last: EventSequence = .none

    package init() {}
    package init(
        first: EventSequence,
        last: EventSequence
    ) {
        self.first = first
        self.last = last
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("first", &first)
        visitor.field("last", &last)
    }
}

/// `--trace-thin-idle` removed events here. Unlike a `gap`, this hides nothing but heartbeats and status requests.
/// This event has the `seq` and the time of the last event that was removed.
package struct IdleRemoved: EventPayload {
    package static var kind: EventKind { EventKind(2, "idle-removed") }
    /// The first event that was removed.
    package var first: EventSequence = .none

    package init() {}
    package init(
        first: EventSequence
    ) {
        self.first = first
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("first", &first)
    }
}

/// The member starts. This is the first event of every epoch.
package struct MemberStarted: EventPayload {
    package static var kind: EventKind { EventKind(10, "member-started") }
    /// The member's name from its configuration.
    package var name: String = ""
    /// The cluster it belongs to; "0" until that is known.
    package var cluster: ClusterID = .none
    /// The version of the server.
    package var version: String = ""
    /// How many milliseconds the member waits for something before it emits `symptom-observed`. It's 0 or missing in a
    /// trace that doesn't record symptoms.
    package var symptomThreshold: Int = 0
    /// Where its data comes from. This tells a restart from the beginning of a new cluster, which may have the same
    /// IDs.
    package var start: TraceStart = .unknown
    /// The low 31 bits of the inode number of its `member` directory, or 0 if it has none. A member that goes back and
    /// forth between data directories may have similar data in each, and this tells them apart.
    package var inode: Int = 0
    /// The length of a tick, which is the unit of its election timeouts. It's 0 or missing if the trace doesn't say.
    package var tickMilliseconds: Int = 0
    /// Whether it runs modified code, because a simulation has switched off a safety rule or a lab has edited it.
    package var modified: Bool = false

    package init() {}
    package init(
        name: String,
        cluster: ClusterID,
        version: String,
        symptomThreshold: Int = 0,
        start: TraceStart = .unknown,
        inode: Int = 0,
        tickMilliseconds: Int = 0,
        modified: Bool = false
    ) {
        self.name = name
        self.cluster = cluster
        self.version = version
        self.symptomThreshold = symptomThreshold
        self.start = start
        self.inode = inode
        self.tickMilliseconds = tickMilliseconds
        self.modified = modified
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("name", &name)
        visitor.field("cluster", &cluster)
        visitor.field("version", &version)
        visitor.field("symptom_threshold", &symptomThreshold)
        visitor.field("start", &start)
        visitor.field("inode", &inode)
        visitor.field("tick_milliseconds", &tickMilliseconds)
        visitor.field("modified", &modified)
    }
}

/// The member shuts down in an orderly way. A crash leaves no such event.
package struct MemberStopped: EventPayload {
    package static var kind: EventKind { EventKind(11, "member-stopped") }
    /// The reason, in words.
    package var reason: String = ""

    package init() {}
    package init(
        reason: String
    ) {
        self.reason = reason
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("reason", &reason)
    }
}

/// The member has noticed a symptom, or its end. An active symptom is repeated once a minute, in case older trace
/// files are deleted.
package struct SymptomObserved: EventPayload {
    package static var kind: EventKind { EventKind(13, "symptom-observed") }
    /// The symptom.
    package var symptom: TraceSymptom = .peerSilent
    /// The other member that it's about; "0" if there is none.
    package var peer: MemberID = .none
    /// Whether it's still going on.
    package var active: Bool = false
    /// How long ago it began.
    package var milliseconds: Int = 0

    package init() {}
    package init(
        symptom: TraceSymptom,
        peer: MemberID,
        active: Bool,
        milliseconds: Int
    ) {
        self.symptom = symptom
        self.peer = peer
        self.active = active
        self.milliseconds = milliseconds
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("symptom", &symptom)
        visitor.field("peer", &peer)
        visitor.field("active", &active)
        visitor.field("milliseconds", &milliseconds)
    }
}

/// An experiment injects a fault into the member, or removes one.
package struct FaultInjected: EventPayload {
    package static var kind: EventKind { EventKind(12, "fault-injected") }
    /// The fault.
    package var fault: TraceFault = .crash
    /// For `linksCut` and `linksHealed`: every member that this one cannot reach from now on.
    package var unreachable: [MemberID] = []
    /// For `diskSlow` and `diskNormal`: how long a sync takes from now on, in milliseconds. A server adds this time to
    /// that of the real sync.
    package var syncTime: Int = 0
    /// For `messagesDisturbed` and `messagesNormal`: the fault in words.
    package var what: String = ""
    /// For `messagesDisturbed` and `messagesNormal`: how many milliseconds all of this member's messages are delayed
    /// from now on, in each direction.
    package var delay: Int = 0

    package init() {}
    package init(
        fault: TraceFault,
        unreachable: [MemberID] = [],
        syncTime: Int = 0,
        what: String = "",
        delay: Int = 0
    ) {
        self.fault = fault
        self.unreachable = unreachable
        self.syncTime = syncTime
        self.what = what
        self.delay = delay
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("fault", &fault)
        visitor.field("unreachable", &unreachable)
        visitor.field("sync_time", &syncTime)
        visitor.field("what", &what)
        visitor.field("delay", &delay)
    }
}
