// CFiles.h: wrappers for Linux functions that Swift can't call directly.
//
// Swift imports the POSIX parts of the C library, but the Files module also needs some Linux extensions. Unless noted
// otherwise, these functions return 0 on success, or -1 with errno set.

#ifndef CFILES_H
#define CFILES_H

#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/// Reserves disk space for the first `size` bytes, and extends the file to that length if it is shorter.
int files_preallocate(int descriptor, off_t size);

/// Locks the whole file exclusively for this open file description, or unlocks it. Never waits.
int files_lock_description(int descriptor, bool take);

/// Lets this descriptor bypass the page cache (O_DIRECT), or use it again. Clears its other flags.
int files_set_direct(int descriptor, bool is_direct);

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
/// path and ends with NULL. Its stdout and stderr go to the descriptor `output`. With `ends_with_caller`, the kernel
/// kills it when the calling thread exits, for whatever reason. Returns its process ID, or -1.
pid_t files_start_program(char *const arguments[], int output, bool ends_with_caller);

/// Starts a program under a supervisor (keeper.c), with `streams` as its stdin, stdout and stderr. When the other end
/// of the pipe `lifeline` is closed, the supervisor kills the program and all its descendants. Returns the supervisor's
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

/// Takes a semaphore, or fails when the monotonic clock has reached `end`.
int files_wait_until(sem_t *semaphore, struct timespec end);

/// Sets the name that debuggers show for a thread. At most 15 bytes.
void files_name_thread(pthread_t thread, const char *name);

#endif
