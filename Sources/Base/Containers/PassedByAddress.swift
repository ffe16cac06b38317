// PassedByAddress.swift: making Swift pass a large struct by address instead of copying it.
//
// A function that only reads a struct receives it by value. For a struct of two numbers this is fast. But a member of a
// cluster is a struct with hundreds of properties, and some of its properties are such structs, too. Then Swift copies
// kilobytes to read one number. Worse, the compiler checks every copied property in every block of every function,
// which took minutes for the Member module.
//
//     struct Raft { id, log, ... }                              raft.isLeader     copies id, log, ...
//     struct Raft { let marker = PassedByAddress(), id, ... }   raft.isLeader     passes the address of the struct
//
// This works because the compiler cannot know the type of the value in an `any Sendable`. It passes such a property by
// address, and also every struct that contains one.
//
// COST     32 unused bytes per struct.
// READ NEXT  Retained.swift.

/// Add a property of this type to a large struct, and Swift passes the struct by address.
public struct PassedByAddress: Sendable {
    private let existential: (any Sendable)? = nil

    public init() {}
}
