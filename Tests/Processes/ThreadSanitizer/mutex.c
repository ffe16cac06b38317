// mutex.c: makes ThreadSanitizer recognize Swift's Mutex.
//
// ThreadSanitizer reports a data race if two threads access the same memory without synchronization. It knows two kinds
// of synchronization: pthread locks, whose functions it replaces, and atomic operations in code that was compiled for
// it. For Swift's Mutex, this is not sufficient. Locking a free mutex is an atomic operation that is inlined into the
// caller, so ThreadSanitizer sees it. But if the mutex is already locked, the caller uses _lockSlow in Swift's
// library, and the other thread later uses _unlockSlow to wake it. The library was not compiled for ThreadSanitizer.
// So each time a thread really waits for a mutex, ThreadSanitizer misses the synchronization, and reports a race for
// the data that the mutex protects.
//
// This library is loaded with LD_PRELOAD and replaces these functions. Each replacement calls the original function and
// informs ThreadSanitizer. Real data races are still found; proof.sh shows this.
//
// RULES    P1  Report the release before unlocking, because another thread may lock the mutex immediately.
//          P2  Report the acquisition after locking, and only if it was successful.
// READ NEXT  proof.sh

#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>

// ThreadSanitizer's functions for other kinds of locks. They are null in programs that were built without it.
void __tsan_acquire(void *) __attribute__((weak));
void __tsan_release(void *) __attribute__((weak));

#define SWIFT __attribute__((swiftcall))
#define SELF __attribute__((swift_context)) void *self
#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define TRYLOCK "$s15Synchronization12_MutexHandleV12_tryLockSlowSbyF"

static SWIFT void (*realLock)(uint32_t, SELF);
static SWIFT void (*realUnlock)(SELF);
static SWIFT bool (*realTryLock)(SELF);

// Runs once at startup, before the program creates threads.
__attribute__((constructor)) static void find(void) {
    realLock = dlsym(RTLD_NEXT, LOCK);
    realUnlock = dlsym(RTLD_NEXT, UNLOCK);
    realTryLock = dlsym(RTLD_NEXT, TRYLOCK);
}

SWIFT void lockSlow(uint32_t me, SELF) __asm__(LOCK);
SWIFT void lockSlow(uint32_t me, SELF) {
    realLock(me, self);
    if (__tsan_acquire) __tsan_acquire(self);
}

SWIFT void unlockSlow(SELF) __asm__(UNLOCK);
SWIFT void unlockSlow(SELF) {
    if (__tsan_release) __tsan_release(self);
    realUnlock(self);
}

SWIFT bool tryLockSlow(SELF) __asm__(TRYLOCK);
SWIFT bool tryLockSlow(SELF) {
    bool got = realTryLock(self);
    if (got && __tsan_acquire) __tsan_acquire(self);
    return got;
}
