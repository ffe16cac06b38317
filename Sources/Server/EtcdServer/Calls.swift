// Calls.swift: finds the call that a reply belongs to.
//
// The member knows nothing about connections. The shell gives each request a number, and the member returns that number
// with the reply, in the same turn or seconds later. By then the client may have disconnected, and its slot in our
// table may hold another call. The number therefore contains a generation:
//
//     number = generation << 32 | slot          slots    0: free   1: call A, generation 7   2: call B, generation 3
//
// The generation of a slot increases with each reuse, so a reply to a call that has ended finds no call.
//
// Every client is a GRPCServerCall: gRPC clients, the JSON gateway and our own HTTP pages (GRPC, LocalCall.swift).
//
// COST     an array element of two words for each call; no dictionary and no allocation.
// READ NEXT  Services/Handlers.swift

internal import GRPC
internal import Member

/// Calls that are waiting for a reply from the member.
struct Calls {
    private struct Slot {
        var generation: UInt32
        var call: GRPCServerCall?
    }

    private var slots: [Slot] = []
    private var free: [UInt32] = []

    var count: Int { slots.count - free.count }

    /// Returns the request number for this call, which is never zero. The call's `tag` has the same value until `take`.
    mutating func add(_ call: GRPCServerCall) -> RequestID {
        call.tag = occupySlot(with: call)
        return RequestID(rawValue: call.tag)
    }

    /// Returns a number for a request of the server itself (InternalCalls.swift). `take` frees it, and returns nil.
    mutating func reserve() -> RequestID { RequestID(rawValue: occupySlot(with: nil)) }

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

    /// The position of the call with this number; nil if the call has ended.
    private func position(of id: RequestID) -> Int? {
        let position = Int(UInt32(truncatingIfNeeded: id.rawValue))
        return position < slots.count && slots[position].generation == UInt32(id.rawValue >> 32) ? position : nil
    }

    /// The call with this number; nil if the call has ended.
    subscript(id: RequestID) -> GRPCServerCall? { position(of: id).flatMap { slots[$0].call } }

    /// Removes and returns the call with this number; nil if the call has ended.
    mutating func take(_ id: RequestID) -> GRPCServerCall? {
        guard let position = position(of: id) else { return nil }
        let call = slots[position].call.take()
        slots[position].generation = max(1, slots[position].generation &+ 1)
        free.append(UInt32(position))
        call?.tag = 0
        return call
    }
}
