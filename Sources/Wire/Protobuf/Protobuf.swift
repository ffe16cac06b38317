// Protobuf.swift: how Protocol Buffers encode a message. START HERE.
//
// etcd uses Protocol Buffers (protobuf) for nearly everything: requests and responses, messages between members, and
// Raft log entries. This module implements the encoding.
//
// A message is a sequence of fields, each a tag followed by a value. The tag combines the field's number with a wire
// type, which says how the value is encoded. Tags and lengths are varints: integers stored seven bits per byte, lowest
// bits first, with the top bit set on every byte but the last. For example:
//
//     PutRequest { key: "k", value: "v", lease: 300 }
//
//     0a 01 6b      12 01 76      18 ac 02
//     |  |  k       |  |  v       |  300 as a varint
//     |  length 1   |  length 1   tag: field 3, wire type 0
//     tag: field 1, wire type 2 (bytes with a length)
//
//     wire type   value                               used by etcd for
//     0           varint                              all numbers, booleans and enums
//     1           eight bytes                         nothing; skipped. OpenTelemetry uses it for timestamps
//     2           a length and that many bytes        bytes, text, nested messages, packed numbers
//     3, 4        start and end of a group            nothing; skipped (obsolete)
//     5           four bytes                          nothing; skipped
//
// The encoded message doesn't include field names or declared types. Those are in the `.proto` files, from which
// MessageGenerator generates a Swift struct for each message. The structs conform to `WireMessage`, or to `WireView` if
// they only borrow the encoded bytes. They decode their fields with `WireReader`, and encode them with `WireSize` and
// `WireWriter`.
//
// READ NEXT  WireReader.swift
