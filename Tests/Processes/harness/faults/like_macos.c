// like_macos.c: a preloaded library that gives a Linux process a Mac's limits (see fixtures.py).
//
// It also takes away fallocate, which a Mac lacks. If the server fails to select the replacements in portable.c, it
// crashes instead of passing the test with the Linux versions.

#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/resource.h>

__attribute__((constructor)) static void lower_limits(void) {
    // The main thread keeps its 8 MiB, as on a Mac.
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, 512 << 10);
    if (pthread_setattr_default_np(&attributes) != 0) abort();

    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = 256;
    if (setrlimit(RLIMIT_NOFILE, &files) != 0) abort();
}

int fallocate(int descriptor, int mode, off_t offset, off_t length) { abort(); }
