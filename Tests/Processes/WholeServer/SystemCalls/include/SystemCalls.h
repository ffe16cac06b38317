// SystemCalls.h: the border between a program and the simulated kernel.
//
// This target defines `read`, `epoll_wait` and the other functions of the list below, so the linker uses them instead
// of those of the C library. A thread of a simulated process then calls the kernel in ../SimulatedKernel, and so does
// libuv:
//
//     EtcdServer --> EventLoop --> libuv --> epoll_wait (calls.c) --> Kernel
//
// READ NEXT  ../SimulatedKernel/Kernel.swift

#pragma once
#include <stdbool.h>
#include <stddef.h>

#define SYSTEM_CALLS(X)                                                                                                \
    X(read) X(write) X(recv) X(close) X(ioctl) X(fcntl) X(fcntl64) X(pipe2) X(eventfd)                                 \
    X(epoll_create1) X(epoll_ctl) X(epoll_wait) X(epoll_pwait) X(poll)                                                 \
    X(socket) X(bind) X(listen) X(accept4) X(connect) X(shutdown) X(getsockname) X(getpeername) X(getsockopt)          \
    X(setsockopt) X(getaddrinfo)                                                                                       \
    X(open) X(open64) X(__open64_2) X(pread) X(pwrite) X(pwritev) X(fstat) X(stat) X(fsync) X(fdatasync) X(ftruncate)  \
    X(fallocate) X(flock) X(mkdir) X(rename) X(unlink) X(rmdir) X(opendir) X(readdir) X(closedir) X(mmap) X(munmap)    \
    X(clock_gettime) X(gettimeofday) X(pthread_create) X(pthread_join) X(pthread_detach) X(pthread_setname_np)         \
    X(sem_post) X(sem_wait) X(sem_clockwait) X(sem_destroy) X(sched_yield) X(getrlimit) X(setrlimit) X(kill) X(_exit)

#define CASE(name) SystemCall_##name __attribute__((swift_name(#name))),
typedef enum __attribute__((enum_extensibility(closed))) SystemCall { SYSTEM_CALLS(CASE) SystemCall_random } SystemCall;
#undef CASE

/// Returns the result of a call, a negative error number, or `not_simulated` if the C library is to execute it.
typedef long (*KernelEntry)(SystemCall call, const long *_Nonnull arguments);
static const long not_simulated = -4096;

/// From now on, the calls of this thread go to `kernel`.
void simulation_begin(KernelEntry _Nonnull kernel);
/// Writes to the real standard output or standard error.
void simulation_print(int stream, const char *_Nonnull text);
__attribute__((noreturn)) void simulation_exit(int code);

/// `struct epoll_event`, which Swift's C library module lacks.
typedef struct EpollEvent {
    unsigned events;
    unsigned long data;
}
#ifdef __x86_64__
__attribute__((packed))
#endif
EpollEvent;

static const int epoll_delete = 2;
static const unsigned epoll_edge_triggered = 1u << 31;

// MARK: Threads

/// A real thread that runs only while it has the processor.
typedef struct Runner Runner;
Runner *_Nonnull runner_of_this_thread(void);
/// The new thread calls `body` when it first gets the processor. Its memory belongs to the process `owner`.
Runner *_Nonnull runner_create(void (*_Nonnull body)(void), int owner);
/// Gives the processor to `next`, and waits until this thread gets it back.
void runner_switch(Runner *_Nonnull next);

// MARK: Memory (memory.c)

/// The bytes that a process has allocated and not freed.
long memory_in_use(int owner);
/// How many allocations a process has made.
long memory_allocations(int owner);
/// Fills `types` with the type of each instance of a Swift class that a process has, and returns their number.
long memory_objects(int owner, const void *_Nullable *_Nonnull types, long limit);

// MARK: Signals (libuv.c)

/// Makes the event loop of this thread's process call its handler for SIGTERM. Returns false without a handler.
bool deliver_termination(void);
