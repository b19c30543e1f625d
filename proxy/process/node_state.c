#include "proxy/process/node_state.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/log.h"
#include "common/import/dynomite/racks.h"
#include "proxy/process/life.h"
#include "proxy/process/publish.h"

/* This is Dynomite's own text, and its prefix matters. If a peer node has forwarded the request to
 * us, the prefix "Dynomite:" makes that peer try a different replica. */
#define STANDBY_TEXT "Dynomite: Dynomite's current state does not allow this request"

static bool is_filling(enum dynomite_state state)
{
	return state == NODE_WRITES_ONLY || state == NODE_RESUMING;
}

enum dynomite_state node_state_at_start(const struct options *o)
{
	enum dynomite_state state = NODE_NORMAL;
	const char *inherited = getenv(NODE_STATE_ENV);
	const char *word = inherited != NULL ? inherited : o->state;
	if (word != NULL) node_state_parse(word, &state);
	unsetenv(NODE_STATE_ENV);
	return state;
}

/* Sets the address of the local server (`store`) in the pool of this node's rack. Normally the node
 * connects to that server directly.
 *
 * While the local server is being filled with data, reads from it must fail. But only a whole pool
 * can refuse reads, and the rack's pool also has other servers, which must keep answering. So
 * during the fill, the node connects to its own `dyn_listen` port instead, as the other nodes do.
 * The pool behind that port contains only the local server, and refuses the reads. */
static void point_at_store(struct pool_spec *own_rack, const struct dynomite_file *f, bool filling)
{
	for (uint32_t i = 0; i < own_rack->server_count; i++) {
		struct server_spec *server = &own_rack->servers[i];
		if (server->token.value != f->nodes[0].token) continue;
		endpoint_fini(&server->endpoint);
		server->endpoint = endpoint_copy(filling ? &f->nodes[0].endpoint : &f->store);
		server->is_plain = !filling;
	}
}

void node_state_configure(struct config *c, enum dynomite_state state)
{
	if (c->dynomite == NULL) return;
	char *own_rack = dynomite_pool_name(c->dynomite->nodes);
	c->dialect.refuses_all = state == NODE_STANDBY ? STANDBY_TEXT : NULL;
	for (uint32_t i = 0; i < c->topology->pool_count; i++) {
		struct pool_spec *pool = &c->topology->pools[i];
		if (pool_spec_is_shared(pool)) pool_spec_unshare(pool);
		if (strcmp(pool->name, DYNOMITE_STORE_POOL) == 0) pool->filling = is_filling(state);
		if (strcmp(pool->name, own_rack) == 0)
			point_at_store(pool, c->dynomite, is_filling(state));
	}
	free(own_rack);
}

static bool may_change(const struct proxy *p, struct err_at *where_out)
{
	const char *why = NULL;
	if (p->config->dynomite == NULL) why = "the configuration is not a dyn_o_mite.yml";
	else if (p->pushed) why = "the pools are those of an agent";
	else if (!life_allows(p, ACT_CONFIGURE))
		why = "the process is shutting down, or is being replaced";
	if (why == NULL) return true;
	snprintf(where_out->where, sizeof(where_out->where), "node");
	snprintf(where_out->why, sizeof(where_out->why), "%s", why);
	return false;
}

static enum err apply_config(struct proxy *p, struct err_at *where_out)
{
	struct topology *t = topology_copy(p->config->topology);
	t->version = p->topology->version + 1;
	return proxy_apply(p, t, where_out);
}

enum err proxy_set_node_state(struct proxy *p, enum dynomite_state state, struct err_at *where_out)
{
	if (!may_change(p, where_out)) return ERR_INVALID;
	if (state == p->node_state) return ERR_NONE;
	node_state_configure(p->config, state);
	const enum err e = apply_config(p, where_out);
	if (e != ERR_NONE) {
		node_state_configure(p->config, p->node_state);
		return e;
	}
	log_notice("the state of this node is %s; it was %s", node_state_name(state),
		   node_state_name(p->node_state));
	p->node_state = state;
	return ERR_NONE;
}

void proxy_on_fill(struct proxy *p, bool begins)
{
	struct err_at at = { 0 };
	if (p->node_state == NODE_STANDBY || begins == is_filling(p->node_state)) return;
	if (proxy_set_node_state(p, begins ? NODE_WRITES_ONLY : NODE_NORMAL, &at) != ERR_NONE)
		log_error("the state of this node stays %s: %s", node_state_name(p->node_state),
			  at.why);
}

static void set_levels(struct config *c, enum consistency read, enum consistency write)
{
	c->dynomite->read = read;
	c->dynomite->write = write;
	json_decref(c->topology->routes);
	c->topology->routes = dynomite_routes(c->dynomite);
}

enum err proxy_set_consistency(struct proxy *p, enum consistency read, enum consistency write,
			       struct err_at *where_out)
{
	if (!may_change(p, where_out)) return ERR_INVALID;
	const enum consistency old_read = p->config->dynomite->read;
	const enum consistency old_write = p->config->dynomite->write;
	set_levels(p->config, read, write);
	const enum err e = apply_config(p, where_out);
	if (e != ERR_NONE) set_levels(p->config, old_read, old_write);
	else
		log_notice("reads are %s and writes %s, until the file is read again",
			   consistency_name(read), consistency_name(write));
	return e;
}
