// shim.h: imports libuv and Linux's eventfd for the EventLoop module.
#ifndef CUV_SHIM_H
#define CUV_SHIM_H
#include <sys/eventfd.h>
#include <uv.h>
#endif
