// UrgentSockets.swift: serves reads quickly while a thousand clients write.
//
// A turn reads the sockets that have data, and writes its output at the end. If a thousand clients write, that takes
// many milliseconds. A linearizable read waits for two or three turns, because the leader first asks its followers
// whether it still leads, although the response needs only 50 us of work.
//
// To shorten this wait, some sockets are URGENT: the connections to other members, and those of clients that are
// reading keys. While there are reads, the loop interrupts a long turn once per millisecond and serves these sockets:
//
//     other sockets     read read read        read read read        write write write        write write
//                         ... 1 ms ... |      | ... 1 ms ... |      |  ... 1 ms ...  |      |
//     urgent sockets                   [served]              [served]                [served]
//
// To serve them means to read those with data, to process what was collected in this turn so far, and to write their
// output.
//
// NO SOCKET STARVES. The urgent sockets get at most half of the time: if serving them took 5 ms, the next interruption
// comes after 5 ms. And only 64 sockets are urgent at the same time. Others are then served in the usual order. Urgent
// sockets are still read when a turn has had enough input (LongTurns.swift), but only up to a second limit. A turn that
// has done twice its work is not interrupted any more, and ends sooner.
//
// WITHOUT READS there are no interruptions, because they divide the writes into smaller batches, which costs more for
// each write. `setUrgency` is called for each read, and its effect ends after a second without any.
//
// COST     With reads: the time of the clock after each read and write of a socket, about 30 ns. Otherwise nothing.
// SHOWN BY  UrgentSocketTests
// READ NEXT  Listener.swift

#if canImport(Glibc)
    internal import Glibc
#else
    internal import Musl
#endif

/// Why a socket is urgent.
package enum Urgency: Sendable {
    case none
    /// A client is reading keys.
    case reader
    /// It connects two members. However much the readers send, they cannot use up the input that is left for these.
    case member

    /// How far a turn may exceed its limit for input to read such a socket.
    var extraBytes: Int {
        switch self {
        case .none: 0
        case .reader: 64 * 1024
        case .member: 512 * 1024
        }
    }
}

/// The urgent sockets of an event loop.
struct UrgentSockets {
    private var sockets: [Socket] = []
    /// For each socket, what `poll` has to know about it.
    private var polls: [pollfd] = []
    /// When they are served next. Nil if no other socket has been served in this turn.
    private var due: UInt64?
    /// When interruptions end if no further read arrives.
    private var end: UInt64 = 0
    /// When serving them began. Nil at other times.
    private var servingSince: UInt64?

    private static let limit = 64
    private static let interval: UInt64 = 1_000_000
    private static let patience: UInt64 = 1_000_000_000

    /// Returns false if there are too many already.
    mutating func add(_ socket: Socket, _ descriptor: Int32) -> Bool {
        guard sockets.count < Self.limit else { return false }
        sockets.append(socket)
        polls.append(pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0))
        return true
    }

    mutating func remove(_ socket: Socket) {
        guard let position = sockets.firstIndex(where: { $0 === socket }) else { return }
        sockets.remove(at: position)
        polls.remove(at: position)
    }

    /// There is urgent work. `now` is the beginning of the turn.
    mutating func extend(now: UInt64) { end = now + Self.patience }

    mutating func turnEnded() { due = nil }

    /// Call this after serving another socket. Returns true if the urgent ones must be served now, followed by
    /// `finishServing`.
    mutating func beginServing(now: UInt64) -> Bool {
        guard now < end, servingSince == nil else { return false }
        let time = EventLoop.preciseNow
        guard let due else {
            due = time + Self.interval
            return false
        }
        guard time >= due else { return false }
        servingSince = time
        return true
    }

    mutating func finishServing() {
        let end = EventLoop.preciseNow
        due = end + max(Self.interval, end - servingSince!)
        servingSince = nil
    }

    /// The sockets that have data.
    mutating func readable() -> [Socket] {
        // SAFETY: `poll` uses the array only during the call. It does not wait.
        guard unsafe poll(&polls, nfds_t(polls.count), 0) > 0 else { return [] }
        return zip(sockets, polls).filter { $1.revents != 0 }.map(\.0)
    }

    /// The sockets that have output.
    var writable: [Socket] { sockets.filter(\.isDirty) }
}

extension EventLoop {
    /// Call this after a read or a write of a socket that is not urgent.
    func serveUrgentIfDue() {
        guard share.mayInterrupt, urgent.beginServing(now: now) else { return }
        for socket in urgent.readable() { socket.readNow() }
        processCollectedWork()
        for socket in urgent.writable where socket.flush() { socket.wantsFlush() }
        urgent.finishServing()
    }
}
