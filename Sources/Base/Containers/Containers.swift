// Containers.swift: collections for millions of small values. START HERE.
//
// When Swift's `Array` or `Dictionary` fills up, it copies all its elements into a larger allocation. With millions of
// keys, watchers or leases, that takes twice the memory and stalls the server for a tenth of a second, long enough to
// miss a heartbeat. The first three collections here avoid the stall by growing a little at a time:
//
//     KeyArena            stores short byte strings without allocating each one separately
//     Slab                an array whose elements never move
//     GradualDictionary   a dictionary made of small parts, which it splits one at a time (linear hashing)
//     Queue, FairQueue    a first-in, first-out queue, and one that serves several owners round-robin
//
// You don't need any of this to understand etcd. When you meet these types, think of an ordinary array, dictionary or
// queue. Like Bytes, this module is allowed to use pointers, and it bounds-checks every access.
//
// READ NEXT  KeyArena.swift. From there, each file points to the next.
