// shim.h: imports the C library <crypt.h> for its Swift wrapper.

#ifndef CBCRYPT_SHIM_H
#define CBCRYPT_SHIM_H

#include <crypt.h>

#endif
