// Disposal.swift: frees a replaced database on another thread.
//
// When a deleted file is closed, the kernel frees all of its pages, which can take a tenth of a second. Freeing a
// million roles is slow, too. In Swift, the thread that releases the last reference does this work, and that must not
// be the event loop. The last reference may belong to the member, a backup or a snapshot for a follower. This list
// therefore holds one more, and passes it on when it has become the only one.
//
// READ NEXT  SlowRequests.swift
// SHOWN BY   whole-server, in which no event loop may unmap a file

internal import EventLoop

/// `Object` must be a concrete class. For `AnyObject`, the compiler checks a copy of the reference, which is never unique.
struct Disposal<Object: AnyObject> {
    private var objects: [Object] = []

    mutating func add(_ object: Object) { objects.append(object) }

    /// Call this for each tick.
    mutating func freeUnused(on loop: EventLoop) {
        for position in objects.indices.reversed() where isKnownUniquelyReferenced(&objects[position]) {
            let last = Handover(objects.remove(at: position))
            loop.offload({ _ = last.take() }, then: {})
        }
    }
}
