// shim.h: imports the ciphers of OpenSSL for their Swift wrapper.

#ifndef CCIPHERS_SHIM_H
#define CCIPHERS_SHIM_H

#include <openssl/evp.h>

#endif
