// shim.h: imports the C library <zlib.h> for its Swift wrapper.

#ifndef CZLIB_SHIM_H
#define CZLIB_SHIM_H

#include <zlib.h>

// 15 selects the largest window (32 KiB), and adding 16 selects the gzip format. 8 is zlib's default memory level.
// These two functions are macros in zlib, which Swift cannot call.
static inline int zlib_inflate_init_gzip(z_stream *stream) { return inflateInit2(stream, 15 + 16); }
static inline int zlib_deflate_init_gzip(z_stream *stream, int level) {
    return deflateInit2(stream, level, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY);
}

#endif
