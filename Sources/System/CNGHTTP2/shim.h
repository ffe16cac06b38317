// shim.h: imports the nghttp2 library for the HTTP2Session module.
#ifndef CNGHTTP2_SHIM_H
#define CNGHTTP2_SHIM_H
#include <sys/types.h>
#include <nghttp2/nghttp2.h>
#endif
