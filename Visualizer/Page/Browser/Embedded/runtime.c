// runtime.c: what Embedded Swift and `malloc` expect from an operating system.

#include "runtime.h"

#include <stddef.h>
#include <stdint.h>

extern char __heap_base;
static uintptr_t heap_end;

// Gives `malloc` more memory. The end of the heap is a variable in that memory, so when SimulatorWorker.js restores a
// copy, the heap becomes as small as it was.
void *sbrk(intptr_t bytes) {
    const uintptr_t page = 65536;
    if (heap_end == 0) heap_end = ((uintptr_t)&__heap_base + page - 1) / page * page;
    uintptr_t start = heap_end, have = __builtin_wasm_memory_size(0), need = (start + bytes + page - 1) / page;
    if (need > have && __builtin_wasm_memory_grow(0, need - have) == SIZE_MAX) __builtin_trap();
    heap_end += bytes;
    return (void *)start;
}

// Everything that the program knows is below this address.
__attribute__((export_name("usedBytes"))) uintptr_t used_bytes(void) { return (uintptr_t)sbrk(0); }

// Swift asks for random bytes only to seed its hash tables.
void arc4random_buf(void *bytes, size_t count) { __builtin_memset(bytes, 1, count); }

// Swift prints why it traps.
int putchar(int byte) {
    page_write(byte);
    return byte;
}

uintptr_t __stack_chk_guard = 0x5afe57ac;
void __stack_chk_fail(void) { __builtin_trap(); }
