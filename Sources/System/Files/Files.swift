// Files.swift: the parts of the operating system that are not sockets. START HERE.
//
// The code of the database does no input or output. It returns effects, such as "write these records", which the server
// executes (Tutorials/source/README.md). To execute them, the server uses this module, which calls the C library:
//
//     files       FileSystem, OpenFile, MappedFile     the protocols of module Disk on real files
//     threads     WorkerThread, BinarySemaphore        for operations that block, such as a sync
//     time        SystemClock                          monotonic clock and wall clock
//     process     StandardStream, ThisProcess          output, environment, signals, exit codes
//                 Keyboard, ChildProcess, FreeMemory   input, other programs, the heap
//
// Event loops and sockets are in module EventLoop, which wraps libuv.
//
// RULES    Files-S1  A file descriptor belongs to one `OpenFile`, which closes it when its last reference is released.
//          Files-S2  Writing at least one byte makes progress or throws.
//          Files-S3  Offsets and lengths are never negative.
// READ NEXT  FileSystem.swift
// SHOWN BY   FilesTests. DiskContractTests runs the same checks on this file system and on the simulated disk.
