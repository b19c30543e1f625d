#include "proxy/worker/side_route.h"

#include <poll.h>
#include <strings.h>

#include "common/model/routes/rack_route.h"
#include "common/proto/redis/resp_commands.h"
#include "proxy/routes/heal/heal_call.h"
#include "proxy/server/site_link.h"
#include "proxy/session/replies.h"

static const struct snapshot *snapshot_of(const struct client_conn *c)
{
	return c->worker->core.view->snapshot;
}

/* True if the client is another node. Nodes connect to a separate listener. We recognize that
 * listener because it leads straight to a pool, the pool of the local server. */
static bool is_peer(const struct client_conn *c)
{
	return snapshot_of(c)->named_pools[c->listener] != NULL;
}

static void choose(struct client_conn *c, unsigned side)
{
	static_assert(SIDE_ROUTE_MAX <= 16, "session.side_route has four bits");
	c->session.side_route = (uint8_t)side;
	/* The client's remaining input is for the new route, so parse it again. */
	client_pause(c);
	client_mark_dirty(c);
}

bool side_route_take_level(struct client_conn *c, const struct command *cmd)
{
	if (snapshot_of(c)->side_entries[SIDE_LEVEL] == NULL || cmd->argc == 0 || is_peer(c) ||
	    !c->session.unlimited || !resp_is(cmd->argv[0], "dyno_config:conn_consistency"))
		return false;
	for (unsigned level = 0; cmd->argc == 2 && level < CONSISTENCY_MAX; level++) {
		const struct slice name = slice_of(consistency_name(level));
		if (name.n != cmd->argv[1].n || strncasecmp(name.p, cmd->argv[1].p, name.n) != 0)
			continue;
		client_say(c, cmd->info, SLICE("+OK\r\n"));
		choose(c, SIDE_LEVEL + level);
		return true;
	}
	client_say(c, cmd->info,
		   SLICE("-ERR the level must be DC_ONE, DC_QUORUM, DC_SAFE_QUORUM or "
			 "DC_EACH_SAFE_QUORUM\r\n"));
	return true;
}

bool side_route_take_question(struct client_conn *c, const struct command *cmd)
{
	if (c->worker->core.heal.route_count == 0 || cmd->argc != 1 || !is_peer(c) ||
	    !resp_is(cmd->argv[0], HEAL_QUESTION))
		return false;
	board_alarm(c->worker->core.heal.board);
	client_say(c, cmd->info, SLICE("+OK\r\n"));
	return true;
}

void side_route_mark_check(const struct client_conn *c, struct request *req)
{
	if (slice_eq(req->key, SLICE(HEAL_CHECK_KEY)) && is_peer(c))
		req->via = lane_look(req->via.dialect);
}

bool side_route_take_site(struct client_conn *c, struct slice input)
{
	char words[SITE_WORDS_MAX];
	const struct snapshot *s = snapshot_of(c);
	const struct route *entry = s->side_entries[SIDE_SITE];
	if (entry == NULL || !is_peer(c) || !c->session.unlimited ||
	    !slice_eq(input, site_link_words(s->dialect.site_digest, words)))
		return false;
	const bool is_redis = entry->pool->codec->protocol == PROTOCOL_REDIS;
	client_say(c, site_link_op(entry->pool->codec),
		   is_redis ? SLICE("+OK\r\n") : SLICE("OK\r\n"));
	choose(c, SIDE_SITE);
	return true;
}

bool side_route_is_given_up(const struct client_conn *c)
{
	struct pollfd state = { .fd = io_watch_fd(&c->watch) };
	return c->session.side_route == SIDE_SITE && poll(&state, 1, 0) == 1 &&
	       (state.revents & POLLERR) != 0;
}
