// shim.h: imports OpenSSL's ciphers for the AES module.

#ifndef CAES_SHIM_H
#define CAES_SHIM_H

#include <openssl/evp.h>

#endif
