// memory.c: `malloc` for simulated processes.
//
// Some tables of the server are keyed by the addresses of objects, so a run can only be repeated if the addresses
// repeat. This allocator takes its blocks one after another from a fixed address. The head of each block names the
// process that owns it, which lets the checks ask what a server still holds. Only one thread runs at a time, so there
// is no lock.
//
//     | head | block | head | block | ... | unused addresses
//
// A binary's own `malloc` overrides the C library's, even for shared libraries such as libuv and nghttp2. Calls from the
// simulated kernel itself are passed on to the C library.

#include "inside.h"

#include <dlfcn.h>
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

typedef struct Head {
    struct Head *next_free;
    uint32_t bytes;
    /// 0 while the block is free.
    uint16_t owner;
    uint8_t size_class;
    bool is_object;
} Head;

static const size_t arena_bytes = 8UL << 30;
static char *arena, *unused;
static Head *free_blocks[128];
static long in_use[process_limit], allocations[process_limit];

// glibc also exports its allocator under these names.
void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t), *__libc_realloc(void *, size_t);
void *__libc_memalign(size_t, size_t), __libc_free(void *);
void *__real_swift_allocObject(const void *, size_t, size_t);

/// 32, 48, 64, 96, 128, 192...
static size_t bytes_of_class(int size_class) { return (size_t)(size_class % 2 ? 48 : 32) << size_class / 2; }

/// Null for a block of the C library.
static Head *head_of(void *block) {
    return (char *)block >= arena && (char *)block < unused ? (Head *)block - 1 : NULL;
}

void *malloc(size_t bytes) {
    if (!running_process) return __libc_malloc(bytes);
    if (!arena) {
        int process = running_process;
        running_process = 0;
        int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
        arena = unused = mmap((void *)(64UL << 30), arena_bytes, PROT_READ | PROT_WRITE, flags, -1, 0);
        madvise(arena, arena_bytes, MADV_HUGEPAGE);
        running_process = process;
    }
    int size_class = 0;
    while (bytes_of_class(size_class) < bytes) size_class++;
    size_t size = bytes_of_class(size_class);
    Head *head = free_blocks[size_class];
    if (head) {
        free_blocks[size_class] = head->next_free;
    } else {
        if (size > UINT32_MAX || unused + sizeof(Head) + size > arena + arena_bytes) abort();
        head = (Head *)unused;
        unused += sizeof(Head) + size;
    }
    *head = (Head){.bytes = (uint32_t)size, .owner = (uint16_t)running_process, .size_class = (uint8_t)size_class};
    in_use[running_process] += size;
    allocations[running_process] += 1;
    return head + 1;
}

void free(void *block) {
    Head *head = head_of(block);
    if (!head) return __libc_free(block);
    if (!head->owner) abort();
    in_use[head->owner] -= head->bytes;
    // Code that still uses the block then finds nonsense.
    memset(block, 0xDD, head->bytes < 4096 ? head->bytes : 4096);
    head->owner = 0;
    head->next_free = free_blocks[head->size_class];
    free_blocks[head->size_class] = head;
}

void *calloc(size_t count, size_t bytes) {
    if (!running_process) return __libc_calloc(count, bytes);
    char *untouched = unused, *block = malloc(count * bytes);
    return block < untouched ? memset(block, 0, count * bytes) : block;
}

void *realloc(void *block, size_t bytes) {
    if (!block) return malloc(bytes);
    Head *head = head_of(block);
    if (!head) return __libc_realloc(block, bytes);
    void *moved = memcpy(malloc(bytes), block, head->bytes < bytes ? head->bytes : bytes);
    free(block);
    return moved;
}

size_t malloc_usable_size(void *block) {
    static size_t (*real)(void *);
    if (head_of(block)) return head_of(block)->bytes;
    if (!real) real = dlsym(NEXT_LIBRARY, "malloc_usable_size");
    return real(block);
}

void *aligned_alloc(size_t alignment, size_t bytes) {
    return alignment <= sizeof(Head) ? malloc(bytes) : __libc_memalign(alignment, bytes);
}

int posix_memalign(void **block, size_t alignment, size_t bytes) {
    *block = aligned_alloc(alignment, bytes);
    return *block ? 0 : ENOMEM;
}

void *__wrap_swift_allocObject(const void *type, size_t bytes, size_t alignment_mask) {
    void *object = __real_swift_allocObject(type, bytes, alignment_mask);
    // The description of a class begins with 0. Other values are the contexts of closures, and boxes.
    if (head_of(object) && *(const long *)type == 0) head_of(object)->is_object = true;
    return object;
}

long memory_in_use(int owner) { return in_use[owner]; }

long memory_allocations(int owner) { return allocations[owner]; }

long memory_objects(int owner, const void **types, long limit) {
    long count = 0;
    for (char *place = arena; place < unused && count < limit; place += sizeof(Head) + ((Head *)place)->bytes) {
        Head *head = (Head *)place;
        if (head->owner == owner && head->is_object) types[count++] = *(const void **)(head + 1);
    }
    return count;
}
