// calls.c: passes the functions of the C library to the simulated kernel, and lets one thread run at a time.
//
// All these functions take at most six integers or pointers, which are passed in the same registers whatever their
// types are. One definition therefore fits them all. The headers that declare their true types must not be included
// here.

#include "inside.h"

#include <errno.h>
#include <sys/syscall.h>

extern void *dlsym(void *library, const char *name);
extern int execv(const char *program, char *const *arguments);
extern char *getenv(const char *name);
extern int setenv(const char *name, const char *value, int overwrite);
extern int sched_getcpu(void);
extern int sched_setaffinity(int process, size_t bytes, const void *processors);
extern int sched_setscheduler(int process, int policy, const int *priority);
extern void *__libc_calloc(size_t count, size_t bytes);
extern size_t strlen(const char *text);

_Thread_local int running_process;
static KernelEntry kernel;

static long enter_kernel(SystemCall call, const long *arguments) {
    int process = running_process, error = errno;
    running_process = 0;
    long result = kernel(call, arguments);
    running_process = process;
    errno = error;
    if (result >= 0 || result == not_simulated) return result;
    errno = (int)-result;
    return call == SystemCall_opendir ? 0 : -1;
}

typedef long Function(long, long, long, long, long, long);

#define DEFINE(name)                                                                                                   \
    static long real_##name(const long *with) {                                                                        \
        static Function *real;                                                                                         \
        if (!real) real = (Function *)dlsym(NEXT_LIBRARY, #name);                                                      \
        return real(with[0], with[1], with[2], with[3], with[4], with[5]);                                             \
    }                                                                                                                  \
    long replaced_##name(long, long, long, long, long, long) __asm__(#name);                                           \
    long replaced_##name(long a, long b, long c, long d, long e, long f) {                                             \
        const long with[] = {a, b, c, d, e, f};                                                                        \
        long result = running_process ? enter_kernel(SystemCall_##name, with) : not_simulated;                         \
        return result == not_simulated ? real_##name(with) : result;                                                   \
    }
SYSTEM_CALLS(DEFINE)

#define REAL(name, ...) real_##name((const long[6]){__VA_ARGS__})

// libuv closes descriptors with `syscall`.
long syscall(long number, long a, long b, long c, long d, long e, long f) {
    static long (*real)(long, long, long, long, long, long, long);
    if (number == SYS_close) return replaced_close(a, b, c, d, e, f);
    // Since 1.45, libuv bypasses `epoll_ctl` if the kernel has io_uring. The simulated one doesn't.
    if (number == SYS_io_uring_setup) {
        errno = ENOSYS;
        return -1;
    }
    if (!real) real = dlsym(NEXT_LIBRARY, "syscall");
    return real(number, a, b, c, d, e, f);
}

// The linker sends the calls for random numbers here (Package.swift).
void __wrap_swift_stdlib_random(void *bytes, size_t count) {
    extern void __real_swift_stdlib_random(void *, size_t);
    if (!running_process) return __real_swift_stdlib_random(bytes, count);
    enter_kernel(SystemCall_random, (const long[6]){(long)bytes, (long)count});
}

int __wrap_RAND_bytes(void *bytes, int count) {
    __wrap_swift_stdlib_random(bytes, (size_t)count);
    return 1;
}

// Swift's runtime reads the environment when a program starts, so the program has to start again.
__attribute__((constructor)) static void remove_chance(int count, char **arguments) {
    if (getenv("SWIFT_DETERMINISTIC_HASHING")) return;
    setenv("SWIFT_DETERMINISTIC_HASHING", "1", 1);
    execv("/proc/self/exe", arguments);
}

void simulation_begin(KernelEntry entry) {
    // Only one thread runs at a time, and switching is several times faster if all use the same processor.
    unsigned long processors[16] = {0};
    int processor = sched_getcpu();
    if (processor >= 0 && processor < 1024) processors[processor / 64] = 1UL << processor % 64;
    sched_setaffinity(0, sizeof processors, processors);
    // With the policy SCHED_BATCH, a thread that is woken waits until the one that woke it sleeps.
    sched_setscheduler(0, 3, (const int[]){0});
    kernel = entry;
    running_process = 1;
}

void simulation_print(int stream, const char *text) { REAL(write, stream, (long)text, (long)strlen(text)); }

// Exists only in the build that measures coverage (coverage.py). `_exit` would not call it.
extern int __llvm_profile_write_file(void) __attribute__((weak));

void simulation_exit(int code) {
    running_process = 0;
    if (__llvm_profile_write_file) __llvm_profile_write_file();
    REAL(_exit, code);
    __builtin_unreachable();
}

// MARK: Threads

struct Runner {
    /// A `sem_t`, on which the thread waits for the processor.
    long wakeup[8];
    void (*body)(void);
    int owner;
};

static _Thread_local Runner *this_runner;

static Runner *new_runner(void) {
    extern int sem_init(void *semaphore, int is_shared, unsigned value);
    Runner *runner = __libc_calloc(1, sizeof(Runner));
    sem_init(runner->wakeup, 0, 0);
    return runner;
}

static void wait_for_processor(void) {
    while ((int)REAL(sem_wait, (long)this_runner->wakeup) != 0) {}
}

Runner *runner_of_this_thread(void) { return this_runner ?: (this_runner = new_runner()); }

static void *run(void *runner) {
    this_runner = runner;
    wait_for_processor();
    running_process = this_runner->owner;
    this_runner->body();
    return NULL;
}

Runner *runner_create(void (*body)(void), int owner) {
    Runner *runner = new_runner();
    runner->body = body;
    runner->owner = owner;
    unsigned long thread;
    if ((int)REAL(pthread_create, (long)&thread, 0, (long)run, (long)runner) != 0) __builtin_trap();
    return runner;
}

void runner_switch(Runner *next) {
    REAL(sem_post, (long)next->wakeup);
    wait_for_processor();
}
