#include "common/proto/redis/redis_digest.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/hex.h"
#include "common/proto/redis/codec_resp.h"

void redis_digest_compute(struct slice text, char digits_out[REDIS_DIGEST_CHARS])
{
	char digits[REDIS_DIGEST_CHARS + 1];
	unsigned char digest[EVP_MAX_MD_SIZE];
	if (EVP_Digest(text.p, text.n, digest, NULL, EVP_sha1(), NULL) != 1) abort();
	hex_encode(digest, REDIS_DIGEST_CHARS / 2, digits);
	memcpy(digits_out, digits, REDIS_DIGEST_CHARS);
}

/* Returns the script's SHA-1 from the cache, which is keyed by XXH3. Computing the SHA-1 takes some
 * microseconds, twenty times as long as the XXH3. */
static struct slice digest_of(struct redis_digests *d, struct slice text)
{
	const uint64_t hash = XXH3_64bits(text.p, text.n);
	uint32_t i = 0;
	while (i < d->count && d->kept[i].text_hash != hash) i++;
	if (i == d->count) {
		i = d->count < REDIS_DIGESTS_KEPT ? d->count++ : hash % REDIS_DIGESTS_KEPT;
		d->kept[i].text_hash = hash;
		redis_digest_compute(text, d->kept[i].digits);
	}
	return (struct slice){ d->kept[i].digits, REDIS_DIGEST_CHARS };
}

void redis_digest_put(struct scratch *out, struct redis_digests *digests, struct slice eval)
{
	const char *line_end = memchr(eval.p, '\n', eval.n);
	const size_t head_bytes = (size_t)(line_end + 1 - eval.p);
	struct slice rest = { eval.p + head_bytes, eval.n - head_bytes };
	resp_next_value(&rest); /* EVAL */
	const struct slice text = resp_text(resp_next_value(&rest));
	scratch_put(out, eval.p, head_bytes);
	resp_put_bulk(out, SLICE("EVALSHA"));
	resp_put_bulk(out, digest_of(digests, text));
	scratch_puts(out, rest);
}

enum redis_digest_answer redis_digest_read(struct slice reply)
{
	char text[160];
	if (reply.n == 0 || reply.p[0] != '-') return DIGEST_RAN;
	if (slice_begins(reply, SLICE("-NOSCRIPT"))) return DIGEST_UNKNOWN;
	/* "-NOPERM ... the 'evalsha' command", "-ERR unknown command 'EVALSHA' ..." */
	snprintf(text, sizeof(text), "%.*s", (int)(reply.n < sizeof(text) ? reply.n : sizeof(text)),
		 reply.p);
	return strcasestr(text, "evalsha") ? DIGEST_REFUSED : DIGEST_RAN;
}
