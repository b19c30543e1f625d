/* tls_files.h - reads the certificates, keys and authorities that a `tls` option names.
 *
 * Threads:   any; the calls block on the disk.
 * Ownership: the caller owns the SSL_CTX; the spec is borrowed.
 * Errors:    false, and a text that names the file.
 */
#ifndef TWINRING_COMMON_NET_TLS_FILES_H
#define TWINRING_COMMON_NET_TLS_FILES_H

#include <openssl/ssl.h>
#include <stdint.h>

#include "common/model/pool/tls_spec.h"

enum { TLS_WHY_MAX = 200 };

/* When the certificates expire, as Unix times. A time is 0 if there is no such file, or if `ca` is
 * "system". */
struct tls_expiry {
	int64_t certificate_s; /* the earliest expiry in the certificate chain */
	/* The latest expiry among the authorities, because a file may keep old authorities beside
	 * new ones. */
	int64_t ca_s;
};

/* A number that changes when one of the files is written or replaced, or when a symbolic link gets
 * another target. */
uint64_t tls_files_stamp(const struct tls_spec *s);

enum tls_reading {
	TLS_FIRST_READING,
	/* A reload, during which the certificates from an earlier reading may still be in use. A
	 * reload never prompts for a passphrase. If the option is `ca: system` and the system's CA
	 * file is damaged, a reload fails, so that the earlier certificates stay in use. In
	 * contrast, the first reading does not check that file, and OpenSSL silently ignores the
	 * damage. */
	TLS_LATER_READING,
};

/* Load the files into `ssl`. False: one of them cannot be used, or the key does not match the
 * certificate. `ssl` must then not be used. */
bool tls_files_load(const struct tls_spec *s, enum tls_reading reading, SSL_CTX *ssl,
		    struct tls_expiry *expiry_out, char why_out[TLS_WHY_MAX]);

#endif
