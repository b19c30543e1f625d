#include "agent/coordinate/spec/held_names.h"

#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/client/server_conn.h"
#include "common/model/pool/replication.h"

enum { TIMEOUT_MS = 2000, ANSWER_MAX = 65536 };

/* During a ring change, the coordinator kills the servers' client connections. This name's prefix
 * exempts a connection from that. */
#define CLIENT_NAME COORDINATOR_CLIENT_PREFIX "-names"

struct held_name {
	char *key; /* the address and the login */
	struct server_conn *conn;
	bool is_wanted;
	UT_hash_handle hh;
};

/* The key includes the login, because a connection with an outdated login could not reconnect. */
static char *key_of(const struct endpoint *at, const struct server_login *login)
{
	const char *const texts[] = { login->user, login->password, login->password_file,
				      login->password_env };
	struct scratch key = { 0 };
	scratch_printf(&key, "%s %u\n", at->host, at->port);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		scratch_printf(&key, "%s\n", texts[i] ? texts[i] : "");
	tls_spec_put(login->tls, &key);
	scratch_put(&key, "", 1);
	return key.p;
}

static void hold_ring(struct held_name **list, struct io_loop *loop, const struct pool_spec *ring)
{
	static const struct server_conn_events none = { 0 };
	for (uint32_t i = 0; i < ring->server_count; i++) {
		const struct server_spec *s = &ring->servers[i];
		const struct server_login login = server_login_of(ring, s);
		char *key = key_of(&s->endpoint, &login);
		struct held_name *h = NULL;
		HASH_FIND_STR(*list, key, h);
		if (h == NULL) {
			const struct server_peer peer = { .endpoint = s->endpoint,
							  .protocol = ring->protocol,
							  .login = login,
							  .timeout_ms = TIMEOUT_MS,
							  .answer_max = ANSWER_MAX,
							  .client_name = CLIENT_NAME };
			h = xcalloc(1, sizeof(*h));
			h->key = xstrdup(key);
			h->conn = server_conn_new(loop, &peer, &none, NULL);
			HASH_ADD_KEYPTR(hh, *list, h->key, strlen(h->key), h);
		}
		h->is_wanted = true;
		free(key);
	}
}

static void drop_unwanted(struct held_name **list)
{
	struct held_name *h = NULL, *next = NULL;
	HASH_ITER (hh, *list, h, next) {
		const bool was_wanted = h->is_wanted;
		h->is_wanted = false;
		if (was_wanted) continue;
		HASH_DEL(*list, h);
		server_conn_free(&h->conn);
		free(h->key);
		free(h);
	}
}

void held_names_update(struct held_name **list, const struct managed_pool *mp)
{
	if (!mp->has_state || mp->body == NULL) return;
	hold_ring(list, mp->c->loop, &mp->body->pools[0]);
	if (mp->state.transition != NULL && mp->next_body != NULL)
		hold_ring(list, mp->c->loop, &mp->next_body->pools[0]);
	drop_unwanted(list);
}

void held_names_free(struct held_name **list)
{
	drop_unwanted(list);
}
