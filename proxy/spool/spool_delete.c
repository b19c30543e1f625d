#include "proxy/spool/spool_delete.h"

#include <inttypes.h>
#include <openssl/evp.h>

#include "common/model/pool/own_names.h"
#include "common/proto/redis/codec_resp.h"
#include "proxy/spool/spool_line.h"

void gutter_name_put(const struct pool_spec *pool, struct slice key, struct scratch *out)
{
	const size_t begin = out->n;
	scratch_printf(out, OWN_GUTTER_PREFIX "%s:%" PRIu64 ":", pool->name, pool->ring_epoch);
	scratch_puts(out, key);
	const struct slice name = { out->p + begin, out->n - begin };
	if (name.n <= MC_BASE64_KEY_MAX && key_is_plain(name)) return;
	/* The name is too long, or has characters that memcached rejects, so replace it by a
	 * digest. The digest must be cryptographic: users choose the keys, and could otherwise make
	 * two of them collide. */
	unsigned char digest[EVP_MAX_MD_SIZE];
	unsigned digest_bytes = 0;
	if (EVP_Digest(name.p, name.n, digest, &digest_bytes, EVP_sha256(), NULL) != 1) abort();
	out->n = begin;
	scratch_puts(out, SLICE(OWN_GUTTER_PREFIX));
	mc_put_base64((struct slice){ (const char *)digest, digest_bytes }, out);
}

/* A key with blanks or control characters has to be sent in base64, which only meta commands take.
 */
static const struct op_info *put_mc_delete(struct slice key, struct scratch *out)
{
	if (key_is_plain(key)) {
		scratch_printf(out, "delete %.*s\r\n", (int)key.n, key.p);
		return &mc_ops[MC_DELETE];
	}
	scratch_puts(out, SLICE("md "));
	mc_put_base64(key, out);
	scratch_puts(out, SLICE(" b\r\n"));
	return &mc_ops[MC_MD];
}

static const struct op_info *put_flush(const struct pool_spec *pool, struct scratch *out)
{
	if (pool->protocol == PROTOCOL_MEMCACHED) {
		scratch_puts(out, SLICE("flush_all\r\n"));
		return &mc_ops[MC_FLUSH_ALL];
	}
	resp_put_strings(out, RESP_STRINGS("FLUSHDB", "ASYNC"));
	return &resp_command_at(RESP_FLUSHDB)->op;
}

const struct op_info *spool_put_delete(const struct pool_spec *pool, struct pending_name name,
				       struct scratch *out)
{
	if (name.kind == PENDING_FLUSH) return put_flush(pool, out);
	const struct op_info *info = &resp_command_at(RESP_DEL)->op;
	struct scratch gutter_key = { 0 };
	if (name.kind == PENDING_GUTTER_VALUE) gutter_name_put(pool, name.key, &gutter_key);
	const struct slice key =
	    name.kind == PENDING_GUTTER_VALUE ? scratch_slice(&gutter_key) : name.key;
	if (pool->protocol == PROTOCOL_MEMCACHED) info = put_mc_delete(key, out);
	else resp_put_command(out, RESP_WORDS(SLICE("DEL"), key));
	scratch_fini(&gutter_key);
	return info;
}

/* With memcached, only SERVER_ERROR is worth a retry; any other error means that the key itself is
 * invalid. With Redis, a failed DEL of an ordinary key (PENDING_KEY) is always retried: whatever
 * the error says, the server still has the stale value. */
bool spool_is_refusal(const struct server_pool *pool, enum pending_kind kind,
		      const struct answer *a)
{
	if (a->err != ERR_NONE || a->kind != REPLY_ERROR) return false;
	if (pool->spec->protocol == PROTOCOL_MEMCACHED)
		return slice_begins(a->bytes, SLICE("SERVER_ERROR"));
	return kind == PENDING_KEY || pool->codec->is_servers_fault(a->bytes);
}
