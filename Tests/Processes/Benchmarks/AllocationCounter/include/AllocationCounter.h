// AllocationCounter.h: the number of allocations of this program. See allocations.c.

#pragma once

#include <stdbool.h>
#include <stdint.h>

/// The number of calls to malloc, calloc, realloc and similar functions so far.
uint64_t allocations_so_far(void);

/// Whether ETCD_BENCH is set, so that benchmarks run at full size and print their results.
bool benchmarks_are_full(void);
