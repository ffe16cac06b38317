// PendingCalls.swift: matches the member's replies to the calls waiting for them.
//
// The member knows nothing about connections. We give each request an ID, and the member returns that ID with the
// reply, either right away or seconds later. An index into a table of calls would be the cheapest ID. But by the time
// the reply arrives, the client may have disconnected and another call may be using its slot. That call would get
// someone else's reply. So the ID also includes a generation, which changes each time the slot is freed:
//
//     ID = generation << 32 | slot          slots    0: free   1: call A, generation 7   2: call B, generation 3
//
// One table covers gRPC clients, the JSON gateway and our own HTTP endpoints, because all of them make their requests
// through a `GRPCServerCall` (see LocalCall.swift in the GRPC module).
//
// COST     One two-word array element per call, with no dictionary and no per-call allocation.
// READ NEXT  InternalCalls.swift

internal import GRPC
internal import Member

/// Calls that are waiting for a reply from the member.
struct PendingCalls {
    private struct Slot {
        var generation: UInt32
        /// Nil if the slot is free or reserved for an internal call.
        var call: GRPCServerCall?
    }

    private var slots: [Slot] = []
    /// The indexes of the free slots.
    private var free: [UInt32] = []

    var count: Int { slots.count - free.count }

    /// Registers a call and returns its request ID, which is never zero. The call's `tag` holds the ID until `take`.
    mutating func add(_ call: GRPCServerCall) -> RequestID {
        call.tag = occupySlot(with: call)
        return RequestID(rawValue: call.tag)
    }

    /// Reserves an ID for one of the server's own requests (InternalCalls.swift). `take` frees it and returns nil.
    mutating func reserve() -> RequestID { RequestID(rawValue: occupySlot(with: nil)) }

    /// Stores the call in a free slot, growing the table if there is none, and returns the raw request ID.
    private mutating func occupySlot(with call: GRPCServerCall?) -> UInt64 {
        let position: UInt32
        if let unused = free.popLast() {
            position = unused
            slots[Int(position)].call = call
        } else {
            position = UInt32(slots.count)
            slots.append(Slot(generation: 1, call: call))
        }
        return UInt64(slots[Int(position)].generation) << 32 | UInt64(position)
    }

    /// The slot index for this ID, or nil if the call has ended.
    private func position(of id: RequestID) -> Int? {
        let position = Int(UInt32(truncatingIfNeeded: id.rawValue))
        return position < slots.count && slots[position].generation == UInt32(id.rawValue >> 32) ? position : nil
    }

    /// The call with this ID, or nil if it has ended.
    subscript(id: RequestID) -> GRPCServerCall? { position(of: id).flatMap { slots[$0].call } }

    /// Removes and returns the call with this ID, or returns nil if it has already ended.
    mutating func take(_ id: RequestID) -> GRPCServerCall? {
        guard let position = position(of: id) else { return nil }
        let call = slots[position].call.take()

        // Bump the generation before the slot is reused. A late or duplicate reply for generation 7 now finds 8 and is
        // dropped, so it can't reach the wrong call (EtcdServer-E3). We skip zero on wraparound, because a zero tag
        // means that a call has no pending request.
        slots[position].generation = max(1, slots[position].generation &+ 1)
        free.append(UInt32(position))
        call?.tag = 0
        return call
    }
}
