// process.c: child processes, the command line, signals, terminal sizes and datagrams to Unix sockets (see CFiles.h).
//
// A parent learns whether its child's exec succeeded through a close-on-exec pipe. On success the kernel closes the
// child's end, and the parent reads nothing. On failure the child writes errno to it.

#define _GNU_SOURCE
#include "CFiles.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stddef.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#ifdef __linux__
#include <sys/prctl.h>
#endif

// A pipe that we never write to or close, so its readers see the end of the file exactly when this process is gone.
static int lifeline[2] = {-1, -1};

static void open_lifeline(void) { files_open_pipe(lifeline); }

// Runs in the child, and arranges for it to be killed when its parent ends. Returns false on failure.
static bool end_with_parent(pid_t parent) {
#ifdef __linux__
    if (files_uses_linux_extensions()) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        // The parent may have ended before the call.
        if (getppid() != parent) _exit(1);
        return true;
    }
#endif
    // Start a watchdog, which waits on the lifeline and then kills the process group that it shares with the child.
    // Unlike the child's process ID, that group can't have been reused in the meantime.
    pid_t watchdog = fork();
    if (watchdog != 0) return watchdog > 0;
    dup2(lifeline[0], STDIN_FILENO);
    execl("/bin/sh", "sh", "-c", "read line; kill -s KILL 0", (char *)NULL);
    _exit(127);
}

// Runs in the child. Only functions that are safe in a signal handler may be called here, because other threads of the
// parent may have held locks when it was copied.
static void become_program(char *const arguments[], int output, pid_t parent, bool ends_with_caller) {
    setpgid(0, 0);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGCHLD, SIG_DFL);
    int input = open("/dev/null", O_RDONLY | O_CLOEXEC);
    dup2(input, STDIN_FILENO);
    dup2(output, STDOUT_FILENO);
    dup2(output, STDERR_FILENO);
    if (ends_with_caller && !end_with_parent(parent)) return;
    execv(arguments[0], arguments);
}

pid_t files_start_program(char *const arguments[], int output, bool ends_with_caller) {
    if (ends_with_caller && !files_uses_linux_extensions()) {
        static pthread_once_t once = PTHREAD_ONCE_INIT;
        pthread_once(&once, open_lifeline);
        if (lifeline[0] < 0) {
            errno = EMFILE;
            return -1;
        }
    }
    int report[2];
    if (files_open_pipe(report) != 0) return -1;
    // The system then removes children that have ended, and no one has to wait for them.
    signal(SIGCHLD, SIG_IGN);
    pid_t parent = getpid();
    pid_t child = fork();
    if (child == 0) {
        become_program(arguments, output, parent, ends_with_caller);
        int reason = errno;
        // We only get here if exec failed. Shells also use 126 and 127 for commands that they can't run.
        if (write(report[1], &reason, sizeof reason) < 0) _exit(126);
        _exit(127);
    }
    // Close our copy of the write end, so the read returns as soon as the child has exec'd or reported an error.
    int failure = child < 0 ? errno : 0;
    close(report[1]);
    ssize_t count;
    do {
        count = read(report[0], &failure, sizeof failure);
    } while (count < 0 && errno == EINTR);
    close(report[0]);
    if (failure == 0) return child;
    errno = failure;
    return -1;
}

// The stack limit that we started with, before ThisProcess.prepare raised it.
static struct rlimit inherited_stack_limit;

__attribute__((constructor)) static void note_stack_limit(void) { getrlimit(RLIMIT_STACK, &inherited_stack_limit); }

pid_t files_spawn_program(char *const arguments[], char *const environment[]) {
    // Restore the default for SIGPIPE. We may be ignoring it, but programs expect a closed pipe to kill them.
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGPIPE);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);

    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);

    // files_start_program lets the system discard exit codes, but the caller will wait for this one.
    signal(SIGCHLD, SIG_DFL);

    // The program mustn't inherit our raised stack limit, which would also become the size of each of its threads'
    // stacks. posix_spawn can't set a limit for the child, so we lower our own for the duration of the call.
    struct rlimit own_stack_limit;
    getrlimit(RLIMIT_STACK, &own_stack_limit);
    setrlimit(RLIMIT_STACK, &inherited_stack_limit);
    pid_t child;
    int failure = posix_spawnp(&child, arguments[0], &actions, &attributes, arguments, environment);
    setrlimit(RLIMIT_STACK, &own_stack_limit);

    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    errno = failure;
    return failure == 0 ? child : -1;
}

static char **command_line;

// Both glibc and the macOS dynamic linker pass the arguments of `main` to each constructor.
__attribute__((constructor)) static void note_command_line(int count, char **words) {
    (void)count;
    command_line = words;
}

char *const *files_command_line(void) { return command_line; }

static volatile sig_atomic_t last_interrupt;

static void note_interrupt(int number) {
    if (number == SIGINT) {
        // Ctrl-C must not replace a request to end.
        if (last_interrupt == 0) last_interrupt = number;
        return;
    }
    last_interrupt = number;
    // SIGALRM kills the process in a second, unless it calls files_forget_interrupt first.
    alarm(1);
}

void files_catch_interrupts(void) {
    struct sigaction action = {.sa_handler = note_interrupt};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGHUP, &action, NULL);
}

int files_last_interrupt(void) { return last_interrupt; }

void files_forget_interrupt(void) {
    alarm(0);
    last_interrupt = 0;
}

int files_terminal_columns(int descriptor) {
    struct winsize size;
    return ioctl(descriptor, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

int files_terminal_rows(int descriptor) {
    struct winsize size;
    return ioctl(descriptor, TIOCGWINSZ, &size) == 0 ? size.ws_row : 0;
}

int files_send_datagram(const char *path, const void *bytes, size_t length) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t count = strlen(path);
    if (count == 0 || count > sizeof address.sun_path) {
        errno = EINVAL;
        return -1;
    }
    memcpy(address.sun_path, path, count);
    // A leading zero byte selects Linux's abstract socket namespace.
    if (path[0] == '@') address.sun_path[0] = 0;
    int sender = files_open_socket(AF_UNIX, SOCK_DGRAM);
    if (sender < 0) return -1;
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + count);
    ssize_t sent = sendto(sender, bytes, length, MSG_NOSIGNAL, (struct sockaddr *)&address, size);
    int reason = errno;
    close(sender);
    errno = reason;
    return sent < 0 ? -1 : 0;
}
