#include "agent/coordinate/way_out.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/ring_body.h"

/* The errors of jobs begin with "SERVER: ". */
static const struct server_spec *server_in_error(const struct pool_spec *pool, const char *error)
{
	for (uint32_t i = 0; error && i < pool->server_count; i++) {
		char *shown = xasprintf("%s: ", pool->servers[i].ring_name);
		text_make_printable(shown);
		const bool named = slice_begins(slice_of(error), slice_of(shown));
		free(shown);
		if (named) return &pool->servers[i];
	}
	return NULL;
}

static bool can_abort(const struct way_out_facts *f)
{
	const struct state_transition *t = f->transition;
	return !t->back && !(t->dirty && pool_change_is_one_way(&t->rules, f->ring, f->next));
}

/* `word`: the server's name or address. */
static void add_lose(const struct way_out_facts *f, const char *word, json_t *out)
{
	json_array_append_new(
	    out, json_sprintf("if %s is gone for good: twinringctl transition lose %s %s --yes",
			      word, f->ring->name, word));
}

static void add_for_lost_target(const struct way_out_facts *f, const struct server_spec *s,
				bool replaced, json_t *out)
{
	if (f->transition->rules.storage && can_abort(f)) return; /* that loses less */
	if (!replaced)
		json_array_append_new(
		    out, json_sprintf(
			     "keys are to move to %s: start a server at %s:%u, even an empty one; "
			     "when the change pauses: twinringctl transition resume %s",
			     s->ring_name, s->endpoint.host, s->endpoint.port, f->ring->name));
	json_array_append_new(out,
			      json_sprintf("to give up the keys that are to move there: "
					   "twinringctl transition lose %s %s --yes --lose-keys",
					   f->ring->name, s->ring_name));
}

static void add_for_dead_server(const struct way_out_facts *f, json_t *out)
{
	const struct state_transition *t = f->transition;
	if (!f->silent) return;
	const struct server_spec *target = pool_spec_server(t->back ? f->ring : f->next, f->silent),
				 *source = pool_spec_server(t->back ? f->next : f->ring, f->silent);
	const struct server_spec *s = target ? target : source;
	if (!s) return;
	/* A name that gets another address stands for two servers. */
	const bool replaced = target && source && !server_spec_same(target, source);
	if (transition_is_lost_box(&t->rules, f->ring, s)) {
		if (target) add_for_lost_target(f, target, replaced, out);
	} else if (replaced && transition_is_lost_box(&t->rules, f->ring, source)) {
		char *address = xasprintf("%s:%u", s->endpoint.host, s->endpoint.port);
		add_lose(f, address, out);
		free(address);
	} else if (t->dirty || !replaced) {
		add_lose(f, s->ring_name, out);
	}
}

/* False: the transition does not wait for a replica. */
static bool add_for_missing_replica(const struct way_out_facts *f, json_t *out)
{
	const char *pool = f->ring->name, *name = f->unprotected;
	const bool lacks_replica =
	    f->error && (strstr(f->error, "NOREPLICAS") || strstr(f->error, "WAIT: no replica"));
	if (!name && lacks_replica && pool_is_coordinated(f->ring)) {
		const struct server_spec *s = server_in_error(f->next, f->error);
		if (!s) s = server_in_error(f->ring, f->error);
		name = s ? s->ring_name : NULL;
	}
	if (!name) return false;
	const bool is_in_spec = !f->wanted || pool_spec_server(f->wanted, name);
	char *first =
	    is_in_spec ? xstrdup("") : xasprintf("twinringctl pool rollback %s, then ", pool);
	json_array_append_new(out, json_sprintf("start a replica of %s again, or add one: "
						"%stwinringctl replica add %s %s HOST:PORT",
						name, first, pool, name));
	free(first);
	if (f->ring->write_copies_min < 2)
		json_array_append_new(out, json_sprintf("to go on without a replica: twinringctl "
							"pool set %s moving.accept_worse=true",
							pool));
	return true;
}

static void add_for_agent(const struct way_out_facts *f, json_t *out)
{
	if (!f->agent) return;
	json_array_append_new(
	    out, json_sprintf("if host %s is dead: twinringctl agent deregister %s; if it lives, "
			      "restart its proxies, or take it out there: twinring-agent --leave",
			      f->agent, f->agent));
}

static void add_pace(const struct way_out_facts *f, json_t *out)
{
	const bool moves = f->wait == WAIT_MOVE;
	const uint32_t keys_per_s = moves ? f->moving->keys_per_s : f->moving->scrub_keys_per_s;
	const bool limits_bytes = moves && f->moving->bytes_per_s > 0;
	if (keys_per_s == 0 && !limits_bytes) return;
	json_array_append_new(
	    out, json_sprintf("to go at full speed: twinringctl pool set %s moving.%s=0%s",
			      f->ring->name, moves ? "keys_per_s" : "scrub_keys_per_s",
			      limits_bytes ? " moving.bytes_per_s=0" : ""));
}

static void add_stop_waiting(const struct way_out_facts *f, json_t *out)
{
	const struct state_transition *t = f->transition;
	const char *price = "to end the change now, and delete the old copies afterwards";
	if (t->rules.storage) return;
	if (f->wait == WAIT_MOVE) price = "to give up the keys that are not moved yet";
	else if (t->back && t->rules.phases[0] == PHASE_DRAIN)
		price = "to empty the servers that have old copies";
	json_array_append_new(
	    out, json_sprintf("%s: twinringctl transition skip %s --yes", price, f->ring->name));
}

static void add_abort(const struct way_out_facts *f, json_t *out)
{
	if (!can_abort(f)) return;
	json_array_append_new(
	    out, json_sprintf("to go back: twinringctl transition abort %s --yes", f->ring->name));
}

json_t *way_out_list(const struct way_out_facts *f)
{
	const char *pool = f->ring->name;
	json_t *out = json_array();
	switch (f->wait) {
	case WAIT_NOTHING:
	case TRANSITION_WAIT_MAX: return out;
	case WAIT_CHECK: /* the check's own error says what to mend */
	case WAIT_TAGS:
	case WAIT_DRAIN: break;
	case WAIT_AGENTS: add_for_agent(f, out); break;
	case WAIT_PAUSED:
		json_array_append_new(
		    out, json_sprintf("to go on: twinringctl transition resume %s", pool));
		break;
	case WAIT_RETRY:
		json_array_append_new(
		    out, json_sprintf("to try at once: twinringctl transition resume %s", pool));
		add_for_dead_server(f, out);
		break;
	case WAIT_MARK:
		if (!add_for_missing_replica(f, out)) add_for_dead_server(f, out);
		break;
	case WAIT_SCRUB: add_pace(f, out); break;
	case WAIT_MOVE:
	case WAIT_EMPTY:
		if (add_for_missing_replica(f, out)) break;
		add_for_dead_server(f, out);
		add_pace(f, out);
		add_stop_waiting(f, out);
		break;
	case WAIT_SWEEP:
		add_pace(f, out);
		add_stop_waiting(f, out);
		break;
	}
	add_abort(f, out);
	return out;
}
