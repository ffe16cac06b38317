// heap.c: inspects and tunes glibc's allocator for FreeMemory.swift. With another allocator, these functions do nothing.

#define _GNU_SOURCE
#include "CFiles.h"

#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef __GLIBC__
#include <malloc.h>

// The heap begins at a random distance after the program's data, so note its end before it has grown.
static uintptr_t heap_start;
__attribute__((constructor)) static void note_heap_start(void) { heap_start = (uintptr_t)sbrk(0); }

size_t files_heap_bytes(void) {
    if (!files_uses_linux_extensions()) return 0;
    uintptr_t end = (uintptr_t)sbrk(0);
    return end > heap_start ? end - heap_start : 0;
}

bool files_heap_contains(const void *block) {
    // A free part can begin a little before `heap_start`, because libraries allocate before the constructor runs.
    uintptr_t slack = 16 << 20;
    uintptr_t address = (uintptr_t)block;
    return block != NULL && address + slack >= heap_start && address < (uintptr_t)sbrk(0);
}

void files_set_heap_shrinks(bool shrinks, int mapped_bytes) {
    mallopt(M_MMAP_THRESHOLD, mapped_bytes);
    mallopt(M_TRIM_THRESHOLD, shrinks ? mapped_bytes : -1);
}

// glibc does this before it searches for a large block. `volatile` keeps the compiler from removing the calls.
void files_merge_free_blocks(void) {
    void *volatile block = malloc(4096);
    free(block);
}
#else
size_t files_heap_bytes(void) { return 0; }
bool files_heap_contains(const void *block) { return false; }
void files_set_heap_shrinks(bool shrinks, int mapped_bytes) {}
void files_merge_free_blocks(void) {}
#endif
