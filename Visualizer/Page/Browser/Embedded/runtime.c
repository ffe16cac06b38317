// runtime.c: the system functions that Embedded Swift and `malloc` need when they run in the browser.
//
// A WebAssembly module has no operating system, only one block of memory that can grow. All of the simulation's state
// lives there, so the page (SimulatorWorker.js) can rewind it by saving a copy of that memory and restoring it later.

#include "runtime.h"

#include <stddef.h>
#include <stdint.h>

// WebAssembly memory grows in pages of this size.
static const uintptr_t page_bytes = 65536;

// The linker places this symbol after the stack and the static data.
extern char __heap_base;

// The first address past the heap, or 0 before the first call to `sbrk`. WebAssembly memory never shrinks, so we can't
// use its size for this. A variable is restored along with the rest of the memory, which shrinks the heap on a rewind.
static uintptr_t heap_end;

static uintptr_t pages_for(uintptr_t bytes) { return (bytes + page_bytes - 1) / page_bytes; }

// Grows the heap for `malloc`, and returns the start of the new space. Traps if there is no more memory.
void *sbrk(intptr_t bytes) {
    if (heap_end == 0) heap_end = pages_for((uintptr_t)&__heap_base) * page_bytes;
    uintptr_t start = heap_end;

    uintptr_t current_pages = __builtin_wasm_memory_size(0);
    uintptr_t needed_pages = pages_for(start + bytes);
    if (needed_pages > current_pages) {
        if (__builtin_wasm_memory_grow(0, needed_pages - current_pages) == SIZE_MAX) __builtin_trap();
    }

    heap_end += bytes;
    return (void *)start;
}

// Tells the page how much memory it has to copy to save the simulation's state.
__attribute__((export_name("usedBytes"))) uintptr_t used_bytes(void) { return (uintptr_t)sbrk(0); }

// Swift only asks for random bytes to seed its hash tables. A constant seed keeps runs reproducible.
void arc4random_buf(void *bytes, size_t count) { __builtin_memset(bytes, 1, count); }

// Swift prints a message before it traps, which we pass on to the page.
int putchar(int byte) {
    page_write(byte);
    return byte;
}

// The compiler's stack protector needs an arbitrary canary value, and a function to call if it's been overwritten.
uintptr_t __stack_chk_guard = 0x5afe57ac;
void __stack_chk_fail(void) { __builtin_trap(); }
