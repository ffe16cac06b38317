// runtime.h: the two functions that our WebAssembly code imports from JavaScript in the browser.

// From SimulatorWorker.js: the next byte of the request, or -1 at its end.
__attribute__((import_module("page"), import_name("read"))) int page_read(void);
// From SimulatorWorker.js: takes the next byte of the reply.
__attribute__((import_module("page"), import_name("write"))) void page_write(int byte);
