// runtime.h: all that the Swift code in the browser needs from C, and from JavaScript.

#include <stddef.h>

// From wasi-libc.
void *calloc(size_t count, size_t size);
void free(void *memory);
int memcmp(const void *one, const void *other, size_t count);
void *memcpy(void *to, const void *from, size_t count);
void *memmove(void *to, const void *from, size_t count);
void *memset(void *memory, int byte, size_t count);

// From Simulator.js: the next byte of the request, or -1 at its end.
__attribute__((import_module("page"), import_name("read"))) int page_read(void);
// From Simulator.js: takes the next byte of the reply.
__attribute__((import_module("page"), import_name("write"))) void page_write(int byte);
