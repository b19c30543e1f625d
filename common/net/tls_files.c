#include "common/net/tls_files.h"

#include <errno.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/path_error.h"
#include "common/model/pool/shared_key.h"

static bool trusts_system(const struct tls_spec *s)
{
	return s->ca != NULL && strcmp(s->ca, "system") == 0;
}

/* --- changes ------------------------------------------------------------------------------- */

/* Hash the file's metadata into `stamp`. The ctime is included to detect `cp -p` and chmod. A pipe
 * never counts as changed, because it can be read only once. */
static uint64_t stamp_add(uint64_t stamp, const char *path)
{
	struct stat at = { 0 };
	if (path == NULL || stat(path, &at) != 0 || S_ISFIFO(at.st_mode)) at = (struct stat){ 0 };
	const uint64_t facts[] = { at.st_dev,
				   at.st_ino,
				   (uint64_t)at.st_size,
				   (uint64_t)at.st_mtim.tv_sec,
				   (uint64_t)at.st_mtim.tv_nsec,
				   (uint64_t)at.st_ctim.tv_sec,
				   (uint64_t)at.st_ctim.tv_nsec };
	return XXH3_64bits_withSeed(facts, sizeof(facts), stamp);
}

static const char *variable_or(const char *name, const char *otherwise)
{
	const char *value = getenv(name);
	return value != NULL ? value : otherwise;
}

static const char *system_file(void)
{
	return variable_or(X509_get_default_cert_file_env(), X509_get_default_cert_file());
}

uint64_t tls_files_stamp(const struct tls_spec *s)
{
	const uint64_t stamp = stamp_add(stamp_add(0, s->certificate), s->key);
	if (!trusts_system(s)) return stamp_add(stamp, s->ca);
	return stamp_add(stamp_add(stamp, system_file()),
			 variable_or(X509_get_default_cert_dir_env(), X509_get_default_cert_dir()));
}

/* --- expiry -------------------------------------------------------------------------------- */

static int64_t expiry_of(const X509 *certificate)
{
	struct tm end = { 0 };
	return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? timegm(&end) : 0;
}

static int64_t chain_expiry(SSL_CTX *ssl)
{
	STACK_OF(X509) *chain = NULL;
	int64_t first_s = expiry_of(SSL_CTX_get0_certificate(ssl));
	SSL_CTX_get0_chain_certs(ssl, &chain);
	for (int i = 0; i < sk_X509_num(chain); i++) {
		const int64_t end_s = expiry_of(sk_X509_value(chain, i));
		if (end_s < first_s) first_s = end_s;
	}
	return first_s;
}

static int64_t authorities_expiry(const SSL_CTX *ssl)
{
	STACK_OF(X509) *all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ssl));
	int64_t last_s = 0;
	for (int i = 0; i < sk_X509_num(all); i++) {
		const int64_t end_s = expiry_of(sk_X509_value(all, i));
		if (end_s > last_s) last_s = end_s;
	}
	sk_X509_pop_free(all, X509_free);
	return last_s;
}

/* --- certificates -------------------------------------------------------------------------- */

static bool refuse(const char *what, const char *file, const char *reason, char *why_out)
{
	if (reason == NULL) reason = ERR_reason_error_string(ERR_peek_last_error());
	if (reason == NULL) reason = "it cannot be used";
	snprintf(why_out, TLS_WHY_MAX, "%s '%.100s': %s", what, file,
		 errno != 0 ? path_error(file, PATH_READ, errno) : reason);
	ERR_clear_error();
	return false;
}

static bool load_pair(const struct tls_spec *s, SSL_CTX *ssl, char *why_out)
{
	static const char other_key[] = "it does not fit the certificate";
	const char *key = s->key != NULL ? s->key : "";
	if (SSL_CTX_use_certificate_chain_file(ssl, s->certificate) != 1)
		return refuse("certificate", s->certificate, NULL, why_out);
	if (SSL_CTX_use_PrivateKey_file(ssl, key, SSL_FILETYPE_PEM) != 1) {
		const bool is_read = ERR_GET_LIB(ERR_peek_last_error()) == ERR_LIB_X509;
		return refuse("key", key, is_read ? other_key : NULL, why_out);
	}
	return SSL_CTX_check_private_key(ssl) == 1 || refuse("key", key, other_key, why_out);
}

static bool load_authorities(const struct tls_spec *s, enum tls_reading reading, SSL_CTX *ssl,
			     char *why_out)
{
	if (trusts_system(s) && reading == TLS_LATER_READING && access(system_file(), F_OK) == 0 &&
	    SSL_CTX_load_verify_file(ssl, system_file()) != 1)
		return refuse("ca", system_file(), NULL, why_out);
	const int good = trusts_system(s) ? SSL_CTX_set_default_verify_paths(ssl)
					  : SSL_CTX_load_verify_locations(ssl, s->ca, NULL);
	if (good != 1) return refuse("ca", s->ca, NULL, why_out);
	if (s->client_certificate != TLS_CLIENTS_ANY)
		SSL_CTX_set_client_CA_list(ssl, SSL_load_client_CA_file(s->ca));
	return true;
}

/* --- a shared key -------------------------------------------------------------------------- */

/* Wrap the key in a self-signed certificate, because TLS carries a public key only in a
 * certificate. Peers ignore the certificate's other fields. */
static X509 *certificate_for(EVP_PKEY *key)
{
	static const unsigned char subject[] = "twinring node";
	X509 *x = X509_new();
	if (!x) abort();
	X509_NAME *name = X509_get_subject_name(x);
	if (X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, subject, -1, -1, 0) &&
	    X509_set_issuer_name(x, name) && ASN1_INTEGER_set(X509_get_serialNumber(x), 1) &&
	    X509_gmtime_adj(X509_getm_notBefore(x), 0) &&
	    ASN1_TIME_set_string(X509_getm_notAfter(x), "99991231235959Z") &&
	    X509_set_pubkey(x, key) &&
	    X509_sign(x, key, EVP_PKEY_is_a(key, "ED25519") ? NULL : EVP_sha256()) > 0)
		return x;
	X509_free(x);
	return NULL;
}

/* The handshake proves that the peer has the private key of its certificate. So it is enough to
 * check that the public key in that certificate is the same as ours. */
static int verify_shared_key(X509_STORE_CTX *store, void *ssl)
{
	const EVP_PKEY *theirs = X509_get0_pubkey(X509_STORE_CTX_get0_cert(store));
	if (theirs && EVP_PKEY_eq(theirs, SSL_CTX_get0_privatekey(ssl)) == 1) return 1;
	X509_STORE_CTX_set_error(store, X509_V_ERR_APPLICATION_VERIFICATION);
	return 0;
}

static bool load_shared_key(const char *path, SSL_CTX *ssl, char *why_out)
{
	char why[SHARED_KEY_WHY_MAX] = "no certificate can be made of it";
	EVP_PKEY *key = shared_key_read(path, why);
	X509 *certificate = key ? certificate_for(key) : NULL;
	/* Debian's default security level refuses RSA keys of 1024 bits. Lower the level to accept
	 * them. The code that imports Dynomite's configuration warns about such keys. */
	SSL_CTX_set_security_level(ssl, 1);
	SSL_CTX_set_cert_verify_callback(ssl, verify_shared_key, ssl);
	const bool good = certificate && SSL_CTX_use_certificate(ssl, certificate) == 1 &&
			  SSL_CTX_use_PrivateKey(ssl, key) == 1;
	if (!good) snprintf(why_out, TLS_WHY_MAX, "key '%.80s': %s", path, why);
	X509_free(certificate);
	EVP_PKEY_free(key);
	return good;
}

bool tls_files_load(const struct tls_spec *s, enum tls_reading reading, SSL_CTX *ssl,
		    struct tls_expiry *expiry_out, char why_out[TLS_WHY_MAX])
{
	static char no_passphrase[] = "";
	*expiry_out = (struct tls_expiry){ 0 };
	if (reading == TLS_LATER_READING)
		SSL_CTX_set_default_passwd_cb_userdata(ssl, no_passphrase);
	if (s->is_key_shared) return load_shared_key(s->key, ssl, why_out);
	ERR_clear_error();
	errno = 0;
	if (s->certificate != NULL && !load_pair(s, ssl, why_out)) return false;
	if (s->ca != NULL && !load_authorities(s, reading, ssl, why_out)) return false;
	if (s->certificate != NULL) expiry_out->certificate_s = chain_expiry(ssl);
	if (s->ca != NULL && !trusts_system(s)) expiry_out->ca_s = authorities_expiry(ssl);
	return true;
}
