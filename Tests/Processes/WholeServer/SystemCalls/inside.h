// inside.h: what the files of this target share.

#pragma once
#include "SystemCalls.h"

enum { process_limit = 1024 };

/// The number of the process whose code this thread executes; 0 while it executes the kernel.
extern _Thread_local int running_process;

/// Tells `dlsym` to find the C library's version of a function that we replace.
#define NEXT_LIBRARY ((void *)-1)
