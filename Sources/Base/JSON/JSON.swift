// JSON.swift: reading and writing JSON without `Foundation`. START HERE.
//
// We need JSON for the HTTP gateway, the membership data that etcd stores, its snapshots, the server's logs and our own
// trace files. Some of it comes from untrusted clients. If you know a document's structure in advance, you can stream
// through it without building a tree:
//
//     known structure       JSONReader   returns one token at a time, as a view (borrowed bytes) of the input
//                           JSONWriter   writes one value at a time into a buffer
//     unknown structure     JSONValue    holds the whole document as a tree, for both reading and writing
//
// RULES    JSON-J1  Every value in an object follows a key, and keys only appear in objects.
//          JSON-J2  Brackets are closed in the right order. Recursive parsers limit the nesting depth, so no input can
//              overflow the stack.
//          JSON-J3  All output is valid UTF-8 and valid JSON, as long as any text passed to `JSONWriter.raw` is valid.
//
// READ NEXT  JSONReader.swift
