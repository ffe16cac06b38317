// CFiles.h: wrappers for system calls that Swift can't make directly, or that differ between Linux and macOS.
//
// Unless noted otherwise, these functions return 0 on success, or -1 with errno set.

#ifndef CFILES_H
#define CFILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/types.h>
#include <time.h>

#ifdef __APPLE__
// What macOS has instead of /proc (ProcessTable.swift).
#include <libproc.h>
#include <sys/sysctl.h>
#endif

/// False on macOS, and if a test has selected the replacements for Linux's extensions (portable.c).
bool files_uses_linux_extensions(void);

/// Makes a file or directory survive a power failure, including all of its metadata.
int files_sync(int descriptor);

/// Like `files_sync`, but may skip metadata that isn't needed to read the data, such as timestamps.
int files_sync_data(int descriptor);

/// Removes a file or a symbolic link. Fails with EISDIR for a directory.
int files_unlink(const char *path);

/// Reserves disk space for the first `size` bytes, and extends the file to that length if it is shorter.
int files_preallocate(int descriptor, off_t size);

/// Locks the whole file exclusively for this open file description, or unlocks it. Never waits.
int files_lock_description(int descriptor, bool take);

/// Lets this descriptor bypass the page cache (O_DIRECT), or use it again. Clears its other flags.
int files_set_direct(int descriptor, bool is_direct);

/// Opens a close-on-exec pipe, and stores its read end and then its write end.
int files_open_pipe(int ends[2]);

/// Returns a new close-on-exec socket, or -1.
int files_open_socket(int family, int type);

/// Non-blocking descriptors for waking an event loop, which may be one and the same. Writing a positive 64-bit number
/// to `writer` makes `reader` readable.
struct files_wakeup {
    int reader;
    int writer;
};

/// Both descriptors are -1 on failure.
struct files_wakeup files_open_wakeup(void);

/// The highest open file limit that a process with this hard limit can really use.
rlim_t files_highest_file_limit(rlim_t hard_limit);

/// Clocks that never go back. The second one is sure to keep counting while the machine is suspended.
extern const clockid_t files_monotonic_clock;
extern const clockid_t files_boot_clock;

/// Keeps every page of the process in RAM once it has been used. Always fails on macOS.
int files_lock_memory(void);

/// The size of the main thread's heap in bytes, free parts included. 0 if the allocator is not glibc's.
size_t files_heap_bytes(void);

/// Whether `block` is in that heap, and not mapped by itself.
bool files_heap_contains(const void *block);

/// Chooses whether `free` makes the heap smaller. From the first call on, an allocation of `mapped_bytes` or more never
/// makes the heap larger: it is mapped by itself if no free part is large enough.
void files_set_heap_shrinks(bool shrinks, int mapped_bytes);

/// Merges the small blocks that were freed in that heap with their free neighbours.
void files_merge_free_blocks(void);

/// Protects [start, start + length) against bus errors, see bus.c. Returns a number for the next two functions, or -1
/// if too many ranges are protected.
int files_guard(const void *start, size_t length);

/// Whether a bus error has occurred in the range.
bool files_guard_was_hit(int guard);

/// Ends the protection. Call this before the range is unmapped.
void files_unguard(int guard);

/// The width of the terminal in characters, or 0 if the descriptor is not a terminal.
int files_terminal_columns(int descriptor);

/// The height of the terminal in lines, or 0 if the descriptor is not a terminal.
int files_terminal_rows(int descriptor);

/// Starts a program in its own process group, so Ctrl-C in the terminal doesn't reach it. `arguments` starts with its
/// path and ends with NULL. Its stdout and stderr go to the descriptor `output`. With `ends_with_caller`, it's killed
/// when the calling process (on Linux, the calling thread) exits, for whatever reason. Returns its process ID, or -1.
pid_t files_start_program(char *const arguments[], int output, bool ends_with_caller);

/// Starts a program from PATH with an empty stdin. Both lists end with NULL. Returns its process ID, or -1.
pid_t files_spawn_program(char *const arguments[], char *const environment[]);

/// Starts a program under a supervisor (keeper.c), with `streams` as its stdin, stdout and stderr. When the other end
/// of the pipe `lifeline` is closed, the supervisor kills the program and its descendants. Returns the supervisor's
/// process ID, or -1.
pid_t files_start_kept_program(const char *path, const int streams[3], int lifeline);

/// Makes SIGINT, SIGTERM and SIGHUP interrupt blocking system calls instead of killing the process. After SIGTERM or
/// SIGHUP, the process has one second to exit or call `files_forget_interrupt` before it's killed.
void files_catch_interrupts(void);

/// The number of the last of these signals, or 0.
int files_last_interrupt(void);

void files_forget_interrupt(void);

/// Keeps Swift's crash handler from waiting for a key, unless SWIFT_BACKTRACE asks for that. See crash.c.
void files_skip_crash_prompt(void);

/// The words of the command line, as `main` receives them. The list ends with NULL.
char *const *files_command_line(void);

/// Sends a datagram to a Unix socket. If `path` begins with `@`, the address begins with a zero byte instead.
int files_send_datagram(const char *path, const void *bytes, size_t length);

/// A pthread_t, which is a number on Linux and a pointer on macOS.
typedef uintptr_t files_thread;

/// Calls `run(context)` on a new thread, or returns false. Only Linux uses the name, which has at most 15 bytes.
bool files_start_thread(files_thread *thread, const char *name, size_t stack_bytes, void *(*run)(void *), void *context);

void files_join_thread(files_thread thread);

void files_detach_thread(files_thread thread);

struct files_semaphore *files_create_semaphore(void);

void files_destroy_semaphore(struct files_semaphore *semaphore);

/// Lets one wait succeed. Don't post again until it has.
void files_post_semaphore(struct files_semaphore *semaphore);

/// Waits for a post, for at most `*timeout` nanoseconds unless that's NULL. Returns whether there was one.
bool files_wait_for_semaphore(struct files_semaphore *semaphore, const uint64_t *timeout);

#endif
