// SystemLibc.swift: the C library, under the same name on Linux and macOS.
//
// Swift calls it Glibc on one and Darwin on the other. The System layer imports this module instead, which re-exports
// the right one and evens out the declarations that differ. Differences in behavior are handled in portable.c,
// platform.c and ProcessTable.swift.

#if os(macOS)
    @_exported public import Darwin

    package let streamSocketType = SOCK_STREAM
    package let datagramSocketType = SOCK_DGRAM
    package let openFilesResource = RLIMIT_NOFILE
    package let stackResource = RLIMIT_STACK

    extension stat {
        package var changeTime: timespec { st_ctimespec }
    }
#else
    @_exported public import Glibc

    package let streamSocketType = Int32(SOCK_STREAM.rawValue)
    package let datagramSocketType = Int32(SOCK_DGRAM.rawValue)
    package let openFilesResource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
    package let stackResource = __rlimit_resource_t(RLIMIT_STACK.rawValue)

    extension stat {
        package var changeTime: timespec { st_ctim }
    }
#endif
