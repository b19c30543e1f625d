#include "common/base/hex.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <stdlib.h>

void hex_encode(const void *bytes, size_t n, char *digits_out)
{
	if (OPENSSL_buf2hexstr_ex(digits_out, 2 * n + 1, NULL, bytes, n, '\0') != 1) abort();
	/* OpenSSL writes capitals, but Redis's digests and the names of rings are lowercase. */
	for (size_t i = 0; i < 2 * n; i++) digits_out[i] = (char)tolower(digits_out[i]);
}

void hex_put(struct scratch *out, const void *bytes, size_t n)
{
	hex_encode(bytes, n, scratch_reserve(out, 2 * n + 1));
	out->n += 2 * n;
}

json_t *hex_json(struct slice bytes)
{
	struct scratch digits = { 0 };
	hex_put(&digits, bytes.p, bytes.n);
	json_t *text = json_stringn(digits.p, digits.n);
	scratch_fini(&digits);
	return text;
}

/* OPENSSL_hexstr2buf_ex() needs a NUL, and leaves its errors in the thread's queue. There they
 * would be mistaken for errors of a TLS connection. */
bool hex_decode(struct slice digits, void *bytes_out)
{
	unsigned char *out = bytes_out;
	if (digits.n % 2 != 0) return false;
	for (size_t i = 0; i < digits.n; i += 2) {
		const int high = OPENSSL_hexchar2int((unsigned char)digits.p[i]);
		const int low = OPENSSL_hexchar2int((unsigned char)digits.p[i + 1]);
		if (high < 0 || low < 0) return false;
		out[i / 2] = (unsigned char)(high * 16 + low);
	}
	return true;
}
