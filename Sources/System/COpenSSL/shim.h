// shim.h: imports the parts of OpenSSL 3 that the TLS module uses.
//
// Much of OpenSSL's API consists of macros, which Swift can't call. We wrap the ones we need in inline functions with
// the prefix tls_.

#ifndef COPENSSL_SHIM_H
#define COPENSSL_SHIM_H

#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

static inline int tls_ctx_set_min_version(SSL_CTX *ctx, int version) { return SSL_CTX_set_min_proto_version(ctx, version); }
static inline int tls_ctx_set_max_version(SSL_CTX *ctx, int version) { return SSL_CTX_set_max_proto_version(ctx, version); }
static inline void tls_ctx_set_modes(SSL_CTX *ctx) {
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    // Send only what's in the certificate file, as Go does. OpenSSL would add certificates from the trusted CA file.
    SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_options(ctx, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE);
}
static inline int tls_set_server_name(SSL *ssl, const char *name) { return (int)SSL_set_tlsext_host_name(ssl, name); }
static inline int tls_ctx_add_chain_certificate(SSL_CTX *ctx, X509 *certificate) { return (int)SSL_CTX_add1_chain_cert(ctx, certificate); }
static inline int tls_ctx_set_groups(SSL_CTX *ctx, const char *names) { return (int)SSL_CTX_set1_groups_list(ctx, names); }

static inline void tls_bio_retry_read(BIO *bio) { BIO_clear_retry_flags(bio); BIO_set_retry_read(bio); }
static inline void tls_bio_no_retry(BIO *bio) { BIO_clear_retry_flags(bio); }

static inline int tls_error_library(unsigned long code) { return ERR_GET_LIB(code); }
static inline int tls_error_reason(unsigned long code) { return ERR_GET_REASON(code); }

static inline EVP_PKEY *tls_generate_p521(void) { return EVP_EC_gen("P-521"); }

/// The length of an RSA key's public exponent in bits, or 0 if it has none.
static inline int tls_rsa_exponent_bits(const EVP_PKEY *key) {
    BIGNUM *exponent = NULL;
    int bits = EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_RSA_E, &exponent) == 1 ? BN_num_bits(exponent) : 0;
    BN_free(exponent);
    return bits;
}

/// The curve of a certificate's ECDSA key. NID_undef unless the curve is given by name and the point is uncompressed.
static inline int tls_named_curve(const X509 *certificate) {
    const unsigned char *point;
    const void *curve;
    X509_ALGOR *algorithm;
    int length, type;
    if (X509_PUBKEY_get0_param(NULL, &point, &length, &algorithm, X509_get_X509_PUBKEY(certificate)) != 1) return NID_undef;
    X509_ALGOR_get0(NULL, &type, &curve, algorithm);
    if (type != V_ASN1_OBJECT || length == 0 || point[0] != POINT_CONVERSION_UNCOMPRESSED) return NID_undef;
    return OBJ_obj2nid((const ASN1_OBJECT *)curve);
}

#endif
