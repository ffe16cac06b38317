// threads.c: threads and binary semaphores for WorkerThread.swift. CFiles.h documents each function.
//
// This is C because Swift imports the pthread types differently on each system. macOS also lacks unnamed semaphores
// (sem_init always fails), so we build one from a flag and a condition variable there.

#define _GNU_SOURCE
#include "CFiles.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

bool files_start_thread(files_thread *thread, const char *name, size_t stack_bytes, void *(*run)(void *), void *context) {
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, stack_bytes);
    pthread_t created;
    int failure = pthread_create(&created, &attributes, run, context);
    pthread_attr_destroy(&attributes);
    if (failure != 0) return false;
#ifdef __linux__
    pthread_setname_np(created, name);
#endif
    *thread = (files_thread)created;
    return true;
}

void files_join_thread(files_thread thread) { pthread_join((pthread_t)thread, NULL); }

void files_detach_thread(files_thread thread) { pthread_detach((pthread_t)thread); }

struct files_semaphore {
    // We use either this field or the other three (portable.c).
    sem_t native;
    pthread_mutex_t mutex;
    pthread_cond_t condition;
    bool is_posted;
};

struct files_semaphore *files_create_semaphore(void) {
    struct files_semaphore *semaphore = calloc(1, sizeof *semaphore);
    if (semaphore == NULL) abort();
#ifdef __linux__
    sem_init(&semaphore->native, 0, 0);
#endif
    pthread_mutex_init(&semaphore->mutex, NULL);
    pthread_cond_init(&semaphore->condition, NULL);
    return semaphore;
}

void files_destroy_semaphore(struct files_semaphore *semaphore) {
#ifdef __linux__
    sem_destroy(&semaphore->native);
#endif
    pthread_cond_destroy(&semaphore->condition);
    pthread_mutex_destroy(&semaphore->mutex);
    free(semaphore);
}

void files_post_semaphore(struct files_semaphore *semaphore) {
    if (files_uses_linux_extensions()) {
        sem_post(&semaphore->native);
        return;
    }
    pthread_mutex_lock(&semaphore->mutex);
    semaphore->is_posted = true;
    pthread_cond_signal(&semaphore->condition);
    pthread_mutex_unlock(&semaphore->mutex);
}

static struct timespec deadline_after(uint64_t nanoseconds, clockid_t clock) {
    const uint64_t per_second = 1000000000;
    struct timespec now;
    clock_gettime(clock, &now);
    uint64_t total = (uint64_t)now.tv_nsec + nanoseconds;
    return (struct timespec){.tv_sec = now.tv_sec + (time_t)(total / per_second), .tv_nsec = (long)(total % per_second)};
}

#ifdef __linux__
static bool wait_for_native(sem_t *semaphore, const uint64_t *timeout) {
    struct timespec deadline = {0};
    if (timeout) deadline = deadline_after(*timeout, CLOCK_MONOTONIC);
    while (true) {
        int result = timeout ? sem_clockwait(semaphore, CLOCK_MONOTONIC, &deadline) : sem_wait(semaphore);
        if (result == 0) return true;
        if (errno != EINTR) return false;
    }
}
#endif

bool files_wait_for_semaphore(struct files_semaphore *semaphore, const uint64_t *timeout) {
#ifdef __linux__
    if (files_uses_linux_extensions()) return wait_for_native(&semaphore->native, timeout);
#endif
    // A condition variable takes its deadline on the wall clock.
    struct timespec deadline = {0};
    if (timeout) deadline = deadline_after(*timeout, CLOCK_REALTIME);

    // It can also wake up for no reason, so only the flag counts.
    pthread_mutex_lock(&semaphore->mutex);
    int failure = 0;
    while (!semaphore->is_posted && failure == 0) {
        failure = timeout ? pthread_cond_timedwait(&semaphore->condition, &semaphore->mutex, &deadline)
                          : pthread_cond_wait(&semaphore->condition, &semaphore->mutex);
    }
    bool was_posted = semaphore->is_posted;
    semaphore->is_posted = false;
    pthread_mutex_unlock(&semaphore->mutex);
    return was_posted;
}
