// shim.h: imports libuv for the EventLoop module.
#ifndef CUV_SHIM_H
#define CUV_SHIM_H
#include <uv.h>
#endif
