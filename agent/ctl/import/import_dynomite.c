#include "agent/ctl/import/import_dynomite.h"

#include <stdlib.h>
#include <string.h>

#include "agent/ctl/args.h"
#include "agent/ctl/import/config_file.h"
#include "agent/ctl/repair/sweep.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/import/dynomite/racks.h"
#include "common/model/document/yaml.h"
#include "common/model/pool/replication.h"

enum { SETTLE_MS = 200, PROGRESS_US = 2000000 };

/* `confirm_loss` lets the coordinator overwrite the keys of the future replicas. While the pool is
 * new, any value but 0 gives that permission. Later, the option permits a loss only if it equals
 * the pool's epoch (the number of its ring changes), but it stays in the spec. No pool ever reaches
 * the epoch 4294967295, so this value cannot confirm a later loss by accident. */
#define FIRST_START_ONLY                                                              \
	"# For the first start only: the replicas give up the keys that they have.\n" \
	"confirm_loss: 4294967295\n"

struct store_layout {
	const struct dynomite_file *file;
	struct dynomite_racks racks;
	struct endpoint own; /* this node's Redis, as other hosts reach it; borrowed */
	uint16_t store_port;
};

static bool is_local(const struct endpoint *e)
{
	return e->port == 0 || strncmp(e->host, "127.", 4) == 0 || strcmp(e->host, "::1") == 0 ||
	       strcmp(e->host, "localhost") == 0 || strcmp(e->host, "0.0.0.0") == 0;
}

/* Find the address at which other hosts reach this node's Redis. Most files name that Redis as
 * 127.0.0.1, which is useless for a replica on another host. */
static bool layout_find_own(struct store_layout *l, const char *given_host)
{
	const struct dynomite_file *f = l->file;
	const uint16_t port = f->store.port != 0 ? f->store.port : l->store_port;
	bool has_other_hosts = false;
	for (uint32_t i = 1; i < f->node_count; i++)
		has_other_hosts |= !is_local(&f->nodes[i].endpoint);
	if (given_host != NULL) l->own = (struct endpoint){ (char *)(uintptr_t)given_host, port };
	else if (f->store.port != 0 && (!is_local(&f->store) || !has_other_hosts))
		l->own = f->store;
	else if (!is_local(&f->nodes[0].endpoint) || !has_other_hosts)
		l->own = (struct endpoint){ f->nodes[0].endpoint.host, port };
	else
		ctl_say("the file does not say at which address other hosts reach this node: add "
			"--own-host HOST");
	return l->own.host != NULL;
}

static bool has_same_tokens(const struct dynomite_rack *a, const struct dynomite_rack *b)
{
	for (uint32_t i = 0; a->count == b->count && i < a->count; i++)
		if (a->nodes[i]->token != b->nodes[i]->token) return false;
	return a->count == b->count;
}

/* The rack's name, as SITE/RACK if two sites have a rack of this name. The caller frees it. */
static char *rack_name(const struct store_layout *l, const struct dynomite_node *n)
{
	for (uint32_t i = 0; i < l->file->node_count; i++) {
		const struct dynomite_node *other = &l->file->nodes[i];
		if (strcmp(other->rack, n->rack) == 0 && strcmp(other->site, n->site) != 0)
			return xasprintf("%s/%s", n->site, n->rack);
	}
	return xstrdup(n->rack);
}

static struct endpoint store_of(const struct store_layout *l, const struct dynomite_node *n)
{
	return n == l->file->nodes ? l->own : (struct endpoint){ n->endpoint.host, l->store_port };
}

static json_t *replica_json(const struct store_layout *l, const struct dynomite_node *n)
{
	struct replica_spec instance = { store_of(l, n), rack_name(l, n) };
	struct scratch text = { 0 };
	replica_spec_print(&instance, &text);
	json_t *json = json_stringn(text.p, text.n);
	scratch_fini(&text);
	free(instance.rack);
	return json;
}

/* Returns the spec of one server: the `index`-th node of the own rack as primary, and the matching
 * nodes of the other racks as replicas. */
static json_t *server_json(const struct store_layout *l, uint32_t index)
{
	const struct dynomite_rack *own = &l->racks.items[l->racks.own];
	const struct dynomite_node *n = own->nodes[index];
	const struct endpoint at = store_of(l, n);
	char *rack = rack_name(l, n);
	json_t *replicas = json_array();
	json_t *server =
	    json_pack("{s:o, s:s, s:i, s:I, s:s}", "name", json_sprintf("t%u", n->token), "host",
		      at.host, "port", (int)at.port, "token", (json_int_t)n->token, "rack", rack);
	for (const struct dynomite_rack *r = l->racks.items; r < l->racks.items + l->racks.count;
	     r++)
		if (r != own && has_same_tokens(own, r))
			json_array_append_new(replicas, replica_json(l, r->nodes[index]));
	if (json_array_size(replicas) > 0 && server != NULL)
		json_object_set(server, "replicas", replicas);
	json_decref(replicas);
	free(rack);
	return server;
}

static void add_levels(json_t *pool, const struct dynomite_file *f)
{
	const bool confirms = f->read >= CONSISTENCY_SAFE_QUORUM;
	const char *reads = f->read == CONSISTENCY_ONE ? "near" : "primary";
	json_object_set_new(pool, "write_copies",
			    json_integer(f->write == CONSISTENCY_ONE && !confirms ? 1 : 2));
	json_object_set_new(pool, "reads", json_string(confirms ? "confirmed" : reads));
}

static void layout_write(const struct store_layout *l, struct scratch *text_out)
{
	const struct dynomite_file *f = l->file;
	const struct dynomite_rack *own = &l->racks.items[l->racks.own];
	bool has_replicas = false;
	for (const struct dynomite_rack *r = l->racks.items; r < l->racks.items + l->racks.count;
	     r++) {
		has_replicas |= r != own && has_same_tokens(own, r);
		if (!has_same_tokens(own, r))
			out_note(
			    "rack %s of site %s has other tokens than rack %s, and is left out",
			    r->nodes[0]->rack, r->nodes[0]->site, f->nodes[0].rack);
	}
	json_t *servers = json_array();
	json_t *pool = json_pack("{s:s, s:s, s:s, s:s, s:I}", "mode", "storage", "protocol",
				 "redis", "distribution", "dynomite", "hash",
				 hash_kind_name(f->hash), "timeout_ms", (json_int_t)f->timeout_ms);
	if (f->hash_tag[0] != '\0') json_object_set_new(pool, "hash_tag", json_string(f->hash_tag));
	if (f->password != NULL)
		json_object_set_new(pool, "auth", json_pack("{s:s}", "password", f->password));
	if (has_replicas) add_levels(pool, f);
	for (uint32_t i = 0; i < own->count; i++) json_array_append_new(servers, server_json(l, i));
	json_object_set_new(pool, "servers", servers);
	yaml_emit(pool, 0, text_out);
	json_decref(pool);
	if (has_replicas) scratch_puts(text_out, SLICE(FIRST_START_ONLY));
	if (f->tls.is_key_shared)
		out_note(
		    "warning: the file encrypts the links between nodes. Proxies and replicas now "
		    "talk to Redis itself: give Redis and the pool `tls`");
}

static struct spec *import_parse(const struct import *in)
{
	struct spec *spec = NULL;
	struct config_issues issues;
	spec_parse(in->text.p, in->text.n, in->name, in->name, &spec, &issues);
	if (spec == NULL) out_issues(&issues);
	config_issues_fini(&issues);
	return spec;
}

enum ctl_exit dynomite_import_make(const struct args *a, const struct dynomite_file *f,
				   struct import *out)
{
	const char *port_text = args_option(a, "store-port"), *name = args_option(a, "name");
	uint32_t port = f->store.port;
	if (f->protocol != PROTOCOL_REDIS) {
		ctl_say(
		    "only Redis can become a storage pool with replicas. For memcached, let the "
		    "proxies read this file, or write a pool for each rack below a RacksRoute");
		return CTL_REFUSED;
	}
	if (port_text != NULL && !args_number("--store-port", port_text, 1, PORT_MAX, &port))
		return CTL_USAGE;
	if (port == 0) {
		ctl_say("the file's Redis has no port: add --store-port PORT");
		return CTL_USAGE;
	}
	struct store_layout l = { .file = f, .store_port = (uint16_t)port };
	if (!layout_find_own(&l, args_option(a, "own-host"))) return CTL_USAGE;
	out->name = name != NULL ? xstrdup(name) : xasprintf("%s%s", prefix_of(a), f->name);
	if (!view_name_ok(out->name)) return CTL_REFUSED;
	dynomite_racks_init(&l.racks, f);
	layout_write(&l, &out->text);
	dynomite_racks_fini(&l.racks);
	struct spec *spec = import_parse(out);
	const bool is_valid = spec != NULL;
	if (!is_valid)
		ctl_say("the file does not give a valid storage pool. Each node needs a host of "
			"its own, with Redis at port %u",
			port);
	spec_free(&spec);
	return is_valid ? CTL_OK : CTL_REFUSED;
}

/* --- are the racks equal? ------------------------------------------------------------------ */

/* Make a pool that describes one rack of the storage pool `store`. The rack has one Redis of each
 * server, and `instance_index` selects which: 0 is the primary, and 1 or more is a replica. The
 * caller frees out->servers. */
static void pool_of_rack(const struct pool_spec *store, uint32_t instance_index,
			 struct pool_spec *out)
{
	*out = (struct pool_spec){ .name = store->name,
				   .protocol = store->protocol,
				   .distribution = store->distribution,
				   .hash = store->hash,
				   .cut = store->cut,
				   .auth_password = store->auth_password,
				   .server_count = store->server_count,
				   .servers = xcalloc(store->server_count, sizeof(*out->servers)) };
	for (uint32_t i = 0; i < store->server_count; i++) {
		const struct replica_spec at =
		    server_instance_at(&store->servers[i], instance_index);
		out->servers[i] = store->servers[i];
		out->servers[i].endpoint = at.endpoint;
		out->servers[i].replicas = (struct replica_list){ 0 };
		out->servers[i].rack = NULL;
		out->rack = at.rack;
	}
}

struct checking {
	struct sweep_tally tally;
	uint64_t told_us;
};

/* Stop at the first key that differs. */
static bool check_goes_on(void *ctx)
{
	struct checking *c = ctx;
	if (clock_now_us() - c->told_us >= PROGRESS_US) {
		out_note("comparing the racks: %llu of about %llu keys",
			 (unsigned long long)c->tally.keys, (unsigned long long)c->tally.expected);
		c->told_us = clock_now_us();
	}
	return c->tally.differ == 0;
}

static bool racks_are_equal(struct racks *r)
{
	struct checking c = { .told_us = clock_now_us() };
	const struct sweep_plan plan = { .ops = sweep_ops(r),
					 .settle_ms = SETTLE_MS,
					 .tolerance_ms = SWEEP_TOLERANCE_MS,
					 .examples_max = 1,
					 .goes_on = check_goes_on,
					 .ctx = &c };
	const bool is_equal =
	    racks_connect(r) && sweep_run(r, &plan, &c.tally) && c.tally.differ == 0;
	const json_t *example = json_array_get(c.tally.examples, 0);
	if (links_failed(&r->links)) ctl_say("the racks cannot be compared: %s", r->links.why);
	else if (!is_equal)
		ctl_say("the racks differ, for example in key %s in rack %s. `twinringctl copies "
			"repair` makes them equal",
			out_string(example, "key"), out_string(example, "rack"));
	sweep_tally_fini(&c.tally);
	return is_equal;
}

enum ctl_exit dynomite_import_check_equal(const struct import *in)
{
	struct pool_spec pools[REPLICAS_MAX + 1];
	const struct pool_spec *list[REPLICAS_MAX + 1];
	struct racks racks;
	struct spec *spec = import_parse(in);
	if (spec == NULL) return CTL_REFUSED;
	const uint32_t count = server_instance_count(spec->pool->servers);
	for (uint32_t i = 0; i < count; i++) {
		pool_of_rack(spec->pool, i, &pools[i]);
		list[i] = &pools[i];
	}
	const bool is_equal =
	    racks_init(&racks, list, count) && (count == 1 || racks_are_equal(&racks));
	if (!is_equal)
		ctl_say("%s: replicas would lose the keys that only they have, so nothing was "
			"changed; to accept that, add --lose-keys",
			in->name);
	racks_fini(&racks);
	for (uint32_t i = 0; i < count; i++) free(pools[i].servers);
	spec_free(&spec);
	return is_equal ? CTL_OK : CTL_REFUSED;
}
