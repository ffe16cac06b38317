// platform.c: the system calls that need one version for macOS and another for Linux. CFiles.h documents each one.
//
// Unlike the replacements in portable.c, the macOS half can't run on Linux, so keep it small.

#define _GNU_SOURCE
#include "CFiles.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef __APPLE__

// On macOS, fsync only hands the data to the drive, which can still lose it in a power failure. F_FULLFSYNC also
// flushes the drive's cache. If a file system doesn't support that, we fail instead of settling for less.
int files_sync(int descriptor) { return fcntl(descriptor, F_FULLFSYNC); }

int files_sync_data(int descriptor) { return files_sync(descriptor); }

int files_unlink(const char *path) {
    // macOS would report a directory as EPERM, which can also mean a lack of permission.
    struct stat status;
    if (lstat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
        errno = EISDIR;
        return -1;
    }
    return unlink(path);
}

int files_lock_memory(void) {
    errno = ENOSYS;
    return -1;
}

rlim_t files_highest_file_limit(rlim_t hard_limit) {
    // The hard limit is usually "unlimited", but the kernel has a cap of its own.
    int cap = OPEN_MAX;
    size_t size = sizeof cap;
    sysctlbyname("kern.maxfilesperproc", &cap, &size, NULL, 0);
    return hard_limit < (rlim_t)cap ? hard_limit : (rlim_t)cap;
}

// This is the clock that libuv reads on macOS. It keeps counting while the machine sleeps.
const clockid_t files_monotonic_clock = CLOCK_MONOTONIC_RAW;
const clockid_t files_boot_clock = CLOCK_MONOTONIC_RAW;

#else

int files_sync(int descriptor) { return fsync(descriptor); }

int files_sync_data(int descriptor) { return fdatasync(descriptor); }

int files_unlink(const char *path) { return unlink(path); }

int files_lock_memory(void) { return mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT); }

rlim_t files_highest_file_limit(rlim_t hard_limit) { return hard_limit; }

const clockid_t files_monotonic_clock = CLOCK_MONOTONIC;
const clockid_t files_boot_clock = CLOCK_BOOTTIME;

#endif
