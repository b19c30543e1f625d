#include "common/model/pool/shared_key.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Security strength in bits: RSA-1024 has 80, and RSA-2048 has 112. Dynomite's sample key is
 * RSA-1024. */
enum { LEAST_SECURITY = 80, GOOD_SECURITY = 112, FILE_MAX_BYTES = 1 << 20 };

static bool can_sign(const EVP_PKEY *key)
{
	return EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_is_a(key, "EC") ||
	       EVP_PKEY_is_a(key, "ED25519");
}

static EVP_PKEY *refuse(EVP_PKEY *key, const char *reason, char why[SHARED_KEY_WHY_MAX])
{
	snprintf(why, SHARED_KEY_WHY_MAX, "%s", reason);
	EVP_PKEY_free(key);
	return NULL;
}

EVP_PKEY *shared_key_read(const char *path, char why[SHARED_KEY_WHY_MAX])
{
	/* Pass an empty passphrase, so that OpenSSL does not prompt for one on the terminal. */
	char no_passphrase[] = "";
	struct stat about;
	if (stat(path, &about) != 0) return refuse(NULL, strerror(errno), why);
	if (!S_ISREG(about.st_mode) || about.st_size > FILE_MAX_BYTES)
		return refuse(NULL, "it is not a key file", why);
	FILE *file = fopen(path, "re");
	if (file == NULL) return refuse(NULL, strerror(errno), why);
	EVP_PKEY *key = PEM_read_PrivateKey(file, NULL, NULL, no_passphrase);
	fclose(file);
	ERR_clear_error();
	if (key == NULL)
		return refuse(NULL, "it holds no private key in PEM, or the key needs a passphrase",
			      why);
	if (!can_sign(key)) return refuse(key, "the key must be RSA, EC or Ed25519", why);
	if (EVP_PKEY_get_security_bits(key) < LEAST_SECURITY)
		return refuse(key, "the key is too short for TLS", why);
	return key;
}

enum shared_key_grade shared_key_check(const char *path, char why[SHARED_KEY_WHY_MAX])
{
	EVP_PKEY *key = shared_key_read(path, why);
	if (key == NULL) return SHARED_KEY_UNUSABLE;
	const bool is_weak = EVP_PKEY_get_security_bits(key) < GOOD_SECURITY;
	if (is_weak)
		snprintf(why, SHARED_KEY_WHY_MAX,
			 "a key of %d bits is weak; make a new one with 'openssl genrsa 2048'",
			 EVP_PKEY_get_bits(key));
	EVP_PKEY_free(key);
	return is_weak ? SHARED_KEY_WEAK : SHARED_KEY_GOOD;
}
