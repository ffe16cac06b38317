// BackgroundReleaser.swift: frees a replaced database on another thread.
//
// When a leader's snapshot replaces the database, getting rid of the old one is slow. Closing a deleted file makes the
// kernel free all of its pages, which can take a tenth of a second. Freeing a million auth roles takes a while too.
//
// In Swift, that work falls to whichever thread releases the last reference, and we can't let that be the event loop.
// But we don't know who will finish last: the member, a backup, or a snapshot transfer to a follower. So we hold an
// extra reference, wait until it's the only one left, and release it on a pool thread.
//
// READ NEXT  GRPCServices/Handlers.swift
// SHOWN BY   whole-server, in which no event loop may unmap a file

internal import EventLoop

/// Holds objects until nothing else uses them, then frees them off the event loop.
///
/// `Object` must be a concrete class. With `AnyObject`, the compiler runs the uniqueness check on a copy of the
/// reference, so it always fails.
struct BackgroundReleaser<Object: AnyObject> {
    private var objects: [Object] = []

    mutating func add(_ object: Object) { objects.append(object) }

    /// Frees the objects that nothing else references. Call it on every tick.
    mutating func freeUnused(on loop: EventLoop) {
        for position in objects.indices.reversed() where isKnownUniquelyReferenced(&objects[position]) {
            // Move the reference into a box that the pool thread empties. If the closure captured the object directly,
            // the event loop could still end up releasing it last.
            let last = Handover(objects.remove(at: position))
            loop.offload({ _ = last.take() }, then: {})
        }
    }
}
