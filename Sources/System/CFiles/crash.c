// crash.c: makes a process that crashes in a terminal exit as soon as its backtrace is printed.
//
// In a terminal, Swift's crash handler prints a backtrace and then waits 30 seconds for a key, in case you want to
// debug. Meanwhile, a crashed server keeps its ports and file locks, so clients hang and it can't be restarted.
//
// The runtime reads its settings from the environment before any of our code runs, and has no API to change them. So
// we put a handler in front of Swift's, which answers the prompt by replacing standard input with a pipe:
//
//     crash --> our handler: put "q" on standard input --> Swift's handler: print the backtrace, read "q" --> exit

#define _GNU_SOURCE
#include "CFiles.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const int crash_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGQUIT, SIGSEGV, SIGTRAP};
static struct sigaction runtime_actions[NSIG];

// Only calls functions that are safe in a signal handler.
static void on_crash(int number, siginfo_t *info, void *context) {
    int ends[2];
    if (pipe(ends) == 0 && write(ends[1], "q", 1) == 1) {
        dup2(ends[0], STDIN_FILENO);
    } else {
        // We're out of descriptors. This ends the prompt too, although with an error message.
        close(STDIN_FILENO);
    }
    runtime_actions[number].sa_sigaction(number, info, context);

    // Swift's handler returns and expects the faulting instruction to fail again. If the signal came from `kill` or the
    // keyboard, there is no such instruction, and the process would carry on after announcing its crash.
    if (info->si_code <= 0 || number == SIGQUIT) {
        signal(number, SIG_DFL);
        raise(number);
    }
}

// Puts our handler in front of the Swift runtime's handler for this signal, if it has one.
static void intercept(int number) {
    struct sigaction action;
    sigaction(number, NULL, &action);
    bool has_runtime_handler = (action.sa_flags & SA_SIGINFO) && action.sa_sigaction != on_crash;
    if (!has_runtime_handler) return;
    runtime_actions[number] = action;
    action.sa_sigaction = on_crash;
    sigaction(number, &action, NULL);
}

void files_skip_crash_prompt(void) {
    const char *settings = getenv("SWIFT_BACKTRACE");
    bool user_has_chosen = settings && strstr(settings, "interactive=");
    if (user_has_chosen) return;
    for (size_t index = 0; index < sizeof crash_signals / sizeof *crash_signals; index++) {
        intercept(crash_signals[index]);
    }
}
