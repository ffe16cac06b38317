// bus.c: protects the process if another program truncates a file that is mapped into memory.
//
// Reading a page of a mapped file that no longer exists causes the signal SIGBUS, which normally ends the process. This
// file installs a handler. If the address is in one of our mappings, the handler replaces the missing page with zeroes,
// records the event, and returns. The processor then repeats the read and gets zeroes. For any other address, the
// handler that was installed before ours takes over.
//
//     read --> no page --> SIGBUS --> handler: one of our mappings? --yes--> page of zeroes --> read again: 0
//                                              '--no--> the handler before ours
//
// The handler calls mmap, which POSIX doesn't list as async-signal-safe. On Linux, though, it's a single system call
// that takes no locks in the C library. Apart from that, the handler only uses atomic variables.

#define _GNU_SOURCE
#include "CFiles.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

enum { guard_limit = 256 };

// Special values of a slot's `start`. Anything higher is the address of a mapping.
enum { slot_free = 0, slot_being_filled = 1 };

// The protected address ranges. `hit` records that the handler replaced one of the range's pages.
static struct guard {
    atomic_uintptr_t start;
    atomic_uintptr_t end;
    atomic_bool hit;
} guards[guard_limit];

static uintptr_t page_bytes;
static struct sigaction previous_action;

static void on_bus_error(int signal, siginfo_t *info, void *context) {
    (void)signal;
    (void)context;
    uintptr_t address = (uintptr_t)info->si_addr;
    for (int slot = 0; slot < guard_limit; slot++) {
        uintptr_t start = atomic_load(&guards[slot].start);
        if (start <= slot_being_filled || address < start || address >= atomic_load(&guards[slot].end)) continue;
        atomic_store(&guards[slot].hit, true);
        void *page = (void *)(address & ~(page_bytes - 1));
        void *zeroes = mmap(page, page_bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
        if (zeroes != MAP_FAILED) return;
    }
    // Not one of our mappings. The processor repeats the read, and the handler before ours receives the next signal.
    sigaction(SIGBUS, &previous_action, NULL);
}

static void install(void) {
    page_bytes = (uintptr_t)sysconf(_SC_PAGESIZE);
    struct sigaction action = {.sa_sigaction = on_bus_error, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    sigemptyset(&action.sa_mask);
    sigaction(SIGBUS, &action, &previous_action);
}

int files_guard(const void *start, size_t length) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install);
    for (int slot = 0; slot < guard_limit; slot++) {
        // Claim a free slot and store its start last, so the handler never sees a half-filled one.
        uintptr_t expected = slot_free;
        if (!atomic_compare_exchange_strong(&guards[slot].start, &expected, slot_being_filled)) continue;
        atomic_store(&guards[slot].hit, false);
        atomic_store(&guards[slot].end, (uintptr_t)start + length);
        atomic_store(&guards[slot].start, (uintptr_t)start);
        return slot;
    }
    return -1;
}

bool files_guard_was_hit(int guard) { return guard >= 0 && atomic_load(&guards[guard].hit); }

void files_unguard(int guard) {
    if (guard >= 0) atomic_store(&guards[guard].start, slot_free);
}
