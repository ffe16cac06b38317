// keeper.c: runs a program under a supervisor process, the keeper, so that none of its descendants outlive the caller.
//
//     caller ==lifeline==> keeper --> program --> its children, in any session or process group
//
// The keeper is a subreaper, so it adopts orphaned descendants. It blocks on a pipe, the lifeline, until the caller
// closes it or dies. Then it kills its children until none are left. The caller must be single-threaded.
//
// Only Linux has subreapers. Elsewhere, the keeper kills the program's process group, and misses descendants that have
// left it.

#define _GNU_SOURCE
#include "CFiles.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#ifdef __linux__
#include <sys/prctl.h>
#endif

// Calls `visit` for each entry of a directory whose name is a number.
static void each_number(const char *path, void (*visit)(int number, int directory)) {
    DIR *directory = opendir(path);
    if (directory == NULL) _exit(1);
    for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        if (atoi(entry->d_name) > 0) visit(atoi(entry->d_name), dirfd(directory));
    }
    closedir(directory);
}

static void close_inherited(int descriptor, int directory) {
    if (descriptor != directory) close(descriptor);
}

static void kill_if_child(int process, int directory) {
    (void)directory;
    siginfo_t state;
    // This fails for all processes but our children.
    if (waitid(P_PID, (id_t)process, &state, WEXITED | WNOHANG | WNOWAIT) == 0) kill(process, SIGKILL);
}

pid_t files_start_kept_program(const char *path, const int streams[3], int lifeline) {
    if (access(path, X_OK) != 0) return -1;
    pid_t keeper = fork();
    if (keeper != 0) return keeper;
    // A signal for the caller's process group, such as Ctrl-C, must not end the keeper before its work.
    setsid();
#ifdef __linux__
    if (files_uses_linux_extensions()) prctl(PR_SET_CHILD_SUBREAPER, 1);
#endif
    pid_t program = fork();
    if (program == 0) {
        setpgid(0, 0);
        for (int stream = 0; stream < 3; stream++) dup2(streams[stream], stream);
        execl(path, path, (char *)NULL);
        fprintf(stderr, "%s: %s\n", path, strerror(errno));
        _exit(127);
    }

    // Block signals, and close every descriptor but our end of the lifeline. Then wait for the other end to close.
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    dup2(lifeline, STDIN_FILENO);
    each_number(files_uses_linux_extensions() ? "/proc/self/fd" : "/dev/fd", close_inherited);
    char byte;
    while (read(STDIN_FILENO, &byte, 1) > 0) {}

    // The program may not have created its process group yet, so kill it separately.
    if (program > 0) {
        kill(program, SIGKILL);
        kill(-program, SIGKILL);
    }

    // For a subreaper, killing a process makes its children ours, so repeat until there's nobody left to wait for.
    do {
        if (files_uses_linux_extensions()) each_number("/proc", kill_if_child);
    } while (wait(NULL) > 0);
    _exit(0);
}
