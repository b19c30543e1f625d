#include "agent/move/keys/mc_binary.h"

#include <endian.h>
#include <string.h>

#include "agent/move/keys/pass.h"
#include "common/base/log.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_edit.h"

enum { TRIES_MAX = 4 /* tries are a second apart */ };

enum opcode { OPCODE_GET = 0x00, OPCODE_ADD = 0x02, OPCODE_DELETE = 0x04 };
enum status { STATUS_OK = 0, STATUS_NOT_FOUND = 1, STATUS_EXISTS = 2 };

/* The start of every request and reply. Extras, key and value follow. Numbers are big-endian. */
struct header {
	uint8_t magic, opcode;
	uint16_t key_bytes;
	uint8_t extras_bytes, data_type;
	uint16_t status;
	uint32_t body_bytes, opaque;
	uint64_t cas;
};

_Static_assert(sizeof(struct header) == SERVER_BINARY_HEADER, "the header has no padding");

struct mc_binary_ask {
	enum opcode opcode;
	uint64_t cas;
	struct slice extras, value;
};

bool mc_key_is_text(struct slice key)
{
	return mc_span(key.p, key.p + key.n) == key.p + key.n;
}

bool mc_key_needs_binary(struct slice key)
{
	return key.n > MC_BASE64_KEY_MAX && !mc_key_is_text(key);
}

/* True if the server's binary connection is up. The first call opens that connection. A separate
 * connection is needed because memcached chooses a connection's protocol by its first byte. This
 * connection does not log in, because our login works only in the text protocol. A server that
 * requires that login (-Y) refuses binary requests; see key_retry(). */
static bool node_is_connected(struct key_server *n)
{
	static const struct server_conn_events no_events = { 0 };
	const struct server_peer peer = { .endpoint = n->node->endpoint,
					  .protocol = PROTOCOL_MEMCACHED,
					  .login = { .tls = n->node->login.tls },
					  .timeout_ms = MOVER_TIMEOUT_MS,
					  .answer_max = MOVER_MC_ANSWER_MAX };
	if (!n->node->binary) n->node->binary = server_conn_new(n->m->loop, &peer, &no_events, n);
	return server_conn_up(n->node->binary);
}

static void key_ask(struct mover_key *k, struct key_server *n, struct mc_binary_ask r,
		    server_answer_fn fn)
{
	const struct header header = {
		.magic = 0x80,
		.opcode = r.opcode,
		.key_bytes = htobe16((uint16_t)k->n),
		.extras_bytes = (uint8_t)r.extras.n,
		.body_bytes = htobe32((uint32_t)(r.extras.n + k->n + r.value.n)),
		.cas = htobe64(r.cas),
	};
	struct scratch request = { 0 };
	scratch_put(&request, &header, sizeof(header));
	scratch_puts(&request, r.extras);
	scratch_puts(&request, mover_key_slice(k));
	scratch_puts(&request, r.value);
	server_conn_ask(n->node->binary, SERVER_BINARY, scratch_slice(&request), fn, k);
	scratch_fini(&request);
}

/* A server may refuse the binary protocol (-B ascii, -Y), so skip the key after a few tries.
 * Skipping it causes neither a miss nor a stale value, because no client of a proxy can read this
 * key. */
static void key_retry(struct mover_key *k, struct key_server *n, const char *why)
{
	if (k->tries < TRIES_MAX) {
		mover_key_again(k);
		return;
	}
	mover_error(n->node, "a key that needs the binary protocol is given up: %s", why);
	log_warn("%s", n->m->outcome.last_error.text);
	n->m->tally.refused++;
	/* Remove the key from the count of keys found. Otherwise the job would list the server's
	 * keys once more to retry it. */
	k->src->round.found--;
	mover_key_done(k);
}

/* True if the request has succeeded. Otherwise `k` is finished or queued again, and must not be
 * used. */
static bool key_succeeded(struct mover_key *k, struct key_server *n, const struct server_answer *a,
			  struct header *header_out)
{
	if (!mover_awake(n->m)) {
		mover_key_done(k);
		return false;
	}
	if (a->why) {
		key_retry(k, n, a->why);
		return false;
	}
	memcpy(header_out, a->bytes.p, sizeof(*header_out));
	const uint16_t status = be16toh(header_out->status);
	if (status == STATUS_OK) return true;
	/* A client has deleted or written the key meanwhile. */
	if (status == STATUS_NOT_FOUND || status == STATUS_EXISTS) mover_key_done(k);
	else key_retry(k, n, "the server refuses it");
	return false;
}

static void on_deleted(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct header header;
	if (!key_succeeded(k, k->src, a, &header)) return;
	k->src->m->tally.deleted++;
	mover_key_done(k);
}

static void on_added(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct header header;
	if (!key_succeeded(k, k->dst, a, &header)) return;
	k->src->m->tally.moved++;
	mover_key_done(k);
}

static void on_read(void *ctx, const struct server_answer *a)
{
	struct mover_key *k = ctx;
	struct header header;
	uint32_t extras[2] = { 0, htobe32((uint32_t)k->cas) }; /* flags, exptime */
	if (!key_succeeded(k, k->src, a, &header)) return;
	const size_t value_at = sizeof(header) + header.extras_bytes + be16toh(header.key_bytes);
	if (header.extras_bytes != sizeof(extras[0]) || value_at > a->bytes.n) {
		key_retry(k, k->src, "its reply is invalid");
		return;
	}
	if (!node_is_connected(k->dst)) {
		key_retry(k, k->dst, "not connected");
		return;
	}
	memcpy(&extras[0], a->bytes.p + sizeof(header), sizeof(extras[0]));
	const struct mc_binary_ask add = {
		.opcode = OPCODE_ADD,
		.extras = { (const char *)extras, sizeof(extras) },
		.value = { a->bytes.p + value_at, a->bytes.n - value_at },
	};
	mover_key_hold(k, add.value.n);
	key_ask(k, k->dst, add, on_added);
}

void mover_mc_binary_work(struct mover_key *k)
{
	const bool moves = k->src->m->kind == MOVER_MOVE;
	/* Start connecting to the target now, while the key is being read from the source. The
	 * result is ignored here, because on_read() checks the connection again. */
	if (moves) node_is_connected(k->dst);
	if (!node_is_connected(k->src)) key_retry(k, k->src, "not connected");
	else if (moves) key_ask(k, k->src, (struct mc_binary_ask){ .opcode = OPCODE_GET }, on_read);
	else
		key_ask(k, k->src, (struct mc_binary_ask){ .opcode = OPCODE_DELETE, .cas = k->cas },
			on_deleted);
}
