// portable.c: the Linux extensions that we use, and what replaces them on macOS.
//
//     Linux                 elsewhere              the price
//     fallocate             only extend the file   a full disk is noticed later, by a write
//     O_DIRECT              the page cache         slower fsyncs for a single client
//     fcntl(F_OFD_SETLK)    flock, like Go etcd    all kinds of locks on a file conflict
//     pipe2, SOCK_CLOEXEC   fcntl afterwards       a program started in between inherits the descriptor
//     eventfd               a pipe                 one more descriptor
//     semaphores            a condition variable   more system calls (threads.c)
//     PR_SET_PDEATHSIG      a watchdog process     one shell per start, until we exit (process.c)
//     a subreaper           a process group        a daemon can escape (keeper.c)
//
// The replacements work on Linux too. Our tests select them there with PORTABLE_SYSTEM_CALLS=1 in the environment.
// Don't set that in production: the WAL locks would no longer exclude a process that uses Linux's. macOS has its own
// versions of the first three, but we prefer code that we can test.
//
// Calls that only exist on macOS are in platform.c.

#define _GNU_SOURCE
#include "CFiles.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <unistd.h>

static bool uses_linux_extensions;

#ifdef __linux__
#include <sys/eventfd.h>

__attribute__((constructor)) static void choose_system_calls(void) {
    const char *portable = getenv("PORTABLE_SYSTEM_CALLS");
    uses_linux_extensions = portable == NULL || strcmp(portable, "1") != 0;
}
#endif

bool files_uses_linux_extensions(void) { return uses_linux_extensions; }

int files_preallocate(int descriptor, off_t size) {
#ifdef __linux__
    if (uses_linux_extensions) return fallocate(descriptor, 0, 0, size);
#endif
    errno = ENOSYS;
    return -1;
}

int files_set_direct(int descriptor, bool is_direct) {
#ifdef __linux__
    if (uses_linux_extensions) return fcntl(descriptor, F_SETFL, is_direct ? O_DIRECT : 0);
#endif
    errno = ENOSYS;
    return -1;
}

int files_lock_description(int descriptor, bool take) {
#ifdef __linux__
    // Start 0 and length 0: the whole file, however long it becomes.
    struct flock lock = {.l_type = take ? F_WRLCK : F_UNLCK, .l_whence = SEEK_SET};
    if (uses_linux_extensions) return fcntl(descriptor, F_OFD_SETLK, &lock);
#endif
    return flock(descriptor, take ? LOCK_EX | LOCK_NB : LOCK_UN);
}

int files_open_pipe(int ends[2]) {
#ifdef __linux__
    if (uses_linux_extensions) return pipe2(ends, O_CLOEXEC);
#endif
    if (pipe(ends) != 0) return -1;
    fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    return 0;
}

int files_open_socket(int family, int type) {
#ifdef __linux__
    if (uses_linux_extensions) return socket(family, type | SOCK_CLOEXEC, 0);
#endif
    int descriptor = socket(family, type, 0);
    if (descriptor >= 0) fcntl(descriptor, F_SETFD, FD_CLOEXEC);
    return descriptor;
}

struct files_wakeup files_open_wakeup(void) {
#ifdef __linux__
    if (uses_linux_extensions) {
        int descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        return (struct files_wakeup){.reader = descriptor, .writer = descriptor};
    }
#endif
    int ends[2];
    if (files_open_pipe(ends) != 0) return (struct files_wakeup){.reader = -1, .writer = -1};
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    fcntl(ends[1], F_SETFL, O_NONBLOCK);
    return (struct files_wakeup){.reader = ends[0], .writer = ends[1]};
}
