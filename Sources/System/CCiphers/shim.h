// shim.h: imports OpenSSL's ciphers for the Ciphers module.

#ifndef CCIPHERS_SHIM_H
#define CCIPHERS_SHIM_H

#include <openssl/evp.h>

#endif
