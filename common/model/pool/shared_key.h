/* shared_key.h - read and check a private key that all nodes of a Dynomite cluster share. For TLS
 * between the nodes, this key takes the place of certificates.
 *
 * Threads:   any; a call reads the file.
 * Ownership: the caller frees a key with EVP_PKEY_free().
 * Errors:    `why` gets a sentence about the file, without the file's name.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SHARED_KEY_H
#define TWINRING_COMMON_MODEL_POOL_SHARED_KEY_H

#include <openssl/types.h>

enum { SHARED_KEY_WHY_MAX = 100 };

enum shared_key_grade {
	SHARED_KEY_GOOD,
	SHARED_KEY_WEAK, /* TLS works with it, but it should be replaced */
	SHARED_KEY_UNUSABLE,
};

/* The key in this PEM file. NULL: the file has no key that TLS 1.3 can sign with. */
EVP_PKEY *shared_key_read(const char *path, char why[SHARED_KEY_WHY_MAX]);

enum shared_key_grade shared_key_check(const char *path, char why[SHARED_KEY_WHY_MAX]);

#endif
