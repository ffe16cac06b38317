// linux.c: thin wrappers for Linux and glibc extensions that Swift can't call directly. CFiles.h documents each one.

#define _GNU_SOURCE
#include "CFiles.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

int files_preallocate(int descriptor, off_t size) {
#ifdef __linux__
    return fallocate(descriptor, 0, 0, size);
#else
    errno = ENOSYS;
    return -1;
#endif
}

int files_lock_description(int descriptor, bool take) {
#ifdef F_OFD_SETLK
    // Start 0 and length 0: the whole file, however long it becomes.
    struct flock lock = {.l_type = take ? F_WRLCK : F_UNLCK, .l_whence = SEEK_SET};
    return fcntl(descriptor, F_OFD_SETLK, &lock);
#else
    errno = ENOSYS;
    return -1;
#endif
}

int files_set_direct(int descriptor, bool is_direct) { return fcntl(descriptor, F_SETFL, is_direct ? O_DIRECT : 0); }

#ifdef __GLIBC__
// The heap begins at a random distance after the program's data, so note its end before it has grown.
static uintptr_t heap_start;
__attribute__((constructor)) static void note_heap_start(void) { heap_start = (uintptr_t)sbrk(0); }

size_t files_heap_bytes(void) {
    uintptr_t end = (uintptr_t)sbrk(0);
    return end > heap_start ? end - heap_start : 0;
}

bool files_heap_contains(const void *block) {
    // A free part can begin a little before `heap_start`, because libraries allocate before the constructor runs.
    uintptr_t slack = 16 << 20;
    uintptr_t address = (uintptr_t)block;
    return block != NULL && address + slack >= heap_start && address < (uintptr_t)sbrk(0);
}

void files_set_heap_shrinks(bool shrinks, int mapped_bytes) {
    mallopt(M_MMAP_THRESHOLD, mapped_bytes);
    mallopt(M_TRIM_THRESHOLD, shrinks ? mapped_bytes : -1);
}

// glibc does this before it searches for a large block. `volatile` keeps the compiler from removing the calls.
void files_merge_free_blocks(void) {
    void *volatile block = malloc(4096);
    free(block);
}
#else
size_t files_heap_bytes(void) { return 0; }
bool files_heap_contains(const void *block) { return false; }
void files_set_heap_shrinks(bool shrinks, int mapped_bytes) {}
void files_merge_free_blocks(void) {}
#endif

static char **command_line;

// glibc passes the arguments of `main` to each constructor.
__attribute__((constructor)) static void note_command_line(int count, char **words) {
    (void)count;
    command_line = words;
}

char *const *files_command_line(void) { return command_line; }

int files_wait_until(sem_t *semaphore, struct timespec end) {
    return sem_clockwait(semaphore, CLOCK_MONOTONIC, &end);
}

void files_name_thread(pthread_t thread, const char *name) {
#ifdef __linux__
    pthread_setname_np(thread, name);
#endif
}

int files_terminal_columns(int descriptor) {
    struct winsize size;
    return ioctl(descriptor, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}
