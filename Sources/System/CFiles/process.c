// process.c: starts child processes, catches termination signals and sends datagrams to Unix sockets (see CFiles.h).
//
// A parent learns whether its child's exec succeeded through a close-on-exec pipe. On success the kernel closes the
// child's end, and the parent reads nothing. On failure the child writes errno to it.

#define _GNU_SOURCE
#include "CFiles.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

// Runs in the child. Only functions that are safe in a signal handler may be called here, because other threads of the
// parent may have held locks when it was copied.
static void become_program(char *const arguments[], int output, pid_t parent, bool ends_with_caller) {
    setpgid(0, 0);
    if (ends_with_caller) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        // The parent may have ended before the call.
        if (getppid() != parent) _exit(1);
    }
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGCHLD, SIG_DFL);
    int input = open("/dev/null", O_RDONLY | O_CLOEXEC);
    dup2(input, STDIN_FILENO);
    dup2(output, STDOUT_FILENO);
    dup2(output, STDERR_FILENO);
    execv(arguments[0], arguments);
}

pid_t files_start_program(char *const arguments[], int output, bool ends_with_caller) {
    int report[2];
    if (pipe2(report, O_CLOEXEC) != 0) return -1;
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
    int sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (sender < 0) return -1;
    socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + count);
    ssize_t sent = sendto(sender, bytes, length, MSG_NOSIGNAL, (struct sockaddr *)&address, size);
    int reason = errno;
    close(sender);
    errno = reason;
    return sent < 0 ? -1 : 0;
}
