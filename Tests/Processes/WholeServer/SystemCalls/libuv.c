// libuv.c: replaces the two parts of libuv that all event loops of a real process share: the thread pool, and signals.
//
// Simulated processes must share nothing, because one of them can be killed at any moment. Here, each piece of work
// gets a thread of its own process. The linker sends the calls here (Package.swift).

#include "inside.h"

#include <pthread.h>
#include <stdlib.h>
#include <uv.h>

/// Something that another thread asks an event loop to do.
typedef struct {
    uv_async_t wakeup;
    uv_work_t *work;
    uv_signal_t *signal;
} Message;

static void receive(uv_async_t *wakeup) {
    Message *message = (Message *)wakeup;
    uv_close((uv_handle_t *)wakeup, (uv_close_cb)free);
    if (message->work) message->work->after_work_cb(message->work, 0);
    if (message->signal) message->signal->signal_cb(message->signal, SIGTERM);
}

static Message *new_message(uv_loop_t *loop, uv_work_t *work, uv_signal_t *signal) {
    Message *message = malloc(sizeof(Message));
    *message = (Message){.work = work, .signal = signal};
    uv_async_init(loop, &message->wakeup, receive);
    return message;
}

static void *work(void *argument) {
    Message *message = argument;
    message->work->work_cb(message->work);
    uv_async_send(&message->wakeup);
    return NULL;
}

int __wrap_uv_queue_work(uv_loop_t *loop, uv_work_t *request, uv_work_cb body, uv_after_work_cb done) {
    request->work_cb = body;
    request->after_work_cb = done;
    pthread_t thread;
    return pthread_create(&thread, NULL, work, new_message(loop, request, NULL));
}

static uv_signal_t *termination_handlers[process_limit];

int __wrap_uv_signal_start(uv_signal_t *handle, uv_signal_cb handler, int number) {
    handle->signal_cb = handler;
    if (number == SIGTERM) termination_handlers[running_process] = handle;
    return 0;
}

bool deliver_termination(void) {
    uv_signal_t *handle = termination_handlers[running_process];
    if (handle) uv_async_send(&new_message(handle->loop, NULL, handle)->wakeup);
    return handle != NULL;
}
