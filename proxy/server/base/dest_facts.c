#include "proxy/server/base/dest_facts.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/redis_version.h"

enum {
	ANSWER_HOLDS_US = 1000000,
	/* A server that needed long is left alone so many times as long. Otherwise most clients
	 * would wait for a server that stands still. */
	PAUSE_FACTOR = 10,
};

const struct label *dest_label(const struct dest *d)
{
	return d->told.label;
}

enum err dest_label_verdict(const struct dest *d)
{
	const struct server_pool *pool = d->pool;
	if (!pool->checks_labels || !d->told.has_told || MUTATED(NOLABELCHECK)) return ERR_NONE;
	if (!d->told.label) return pool->needs_labels ? ERR_STALE : ERR_NONE;
	return label_allows(d->told.label, pool->cluster, pool->label_spec, pool->ring_label)
		   ? ERR_NONE
		   : ERR_OLD_RING;
}

bool dest_may_hide_fence(const struct dest *d)
{
	const struct label *label = d->told.label;
	return d->pool->is_labelled && pool_is_single(d->pool->spec) && d->told.has_told &&
	       (label == NULL || label->epoch == 0) && core_is_unattended(d->core);
}

/* An operator wants to add a server that another cluster uses. Its label says nothing about our
 * topology, and the coordinator moves no key there. */
static bool dest_is_foreign_newcomer(const struct dest *d)
{
	const bool is_only_in_next_ring = d->pool->label_spec != d->pool->spec;
	return is_only_in_next_ring && strcmp(d->told.label->cluster, d->pool->cluster) != 0;
}

void dest_tell_label(const struct dest *d)
{
	if (!d->told.label || dest_is_foreign_newcomer(d)) return;
	struct told_label *t = xcalloc(1, sizeof(*t));
	t->label = *d->told.label;
	snprintf(t->pool, sizeof(t->pool), "%s", d->pool->spec->name);
	snprintf(t->server, sizeof(t->server), "%s", d->server->spec->ring_name);
	mailbox_post(d->core->main, &(struct mail){ .kind = MAIN_LABEL, .p = t });
}

enum err dest_learn_label(struct dest *d, struct slice text)
{
	struct label label;
	d->told.has_told = true;
	free(d->told.label);
	d->told.label = NULL;
	if (text.n > 0 && label_parse(text, &label)) {
		d->told.label = xmalloc(sizeof(label));
		*d->told.label = label;
	}
	const enum err e = dest_label_verdict(d);
	if (e != ERR_NONE) dest_tell_label(d);
	return e;
}

/* The label of a step is written just before the step is published, and the connections of proxies
 * that follow stay open. So one step behind is not too old. But a label that is written in PREPARE
 * is meant to stop every proxy that does not know its step. */
bool label_is_of_next_step(const struct label *l, const struct server_pool *pool)
{
	const struct pool_spec *spec = pool->label_spec;
	if (!spec->transition || strcmp(l->cluster, pool->cluster) != 0 ||
	    label_compare(l, spec->ring_epoch, spec->ring_step + 1) != 0)
		return false;
	const struct transition_rules *r = &spec->transition->rules;
	return l->ring[0] || !transition_is_whole(r) || r->phases[0] != PHASE_PREPARE;
}

bool dest_await_label(struct dest *d)
{
	if (d->told.has_told || d->told.is_awaited) return false;
	d->told.is_awaited = true;
	__atomic_add_fetch(&d->core->servers.labels_awaited, 1, __ATOMIC_RELAXED);
	return true;
}

void dest_on_label(struct dest *d)
{
	if (!d->told.is_awaited) return;
	d->told.is_awaited = false;
	if (__atomic_sub_fetch(&d->core->servers.labels_awaited, 1, __ATOMIC_RELEASE) == 0)
		mailbox_post(d->core->main, &(struct mail){ .kind = MAIN_LABELS_TOLD });
}

void dest_forget_label(struct dest *d)
{
	d->told.has_told = false;
}

void dest_facts_fini(struct dest *d)
{
	free(d->told.label);
}

void dest_set_meta(struct dest *d, enum dest_meta meta)
{
	if (d->meta == meta) return;
	d->meta = (uint8_t)meta;
	d->core->servers.on_meta(d->core);
}

void dest_on_version(struct dest *d, struct slice reply)
{
	bool known = d->pool->codec->knows_meta(reply);
	dest_set_meta(d, known ? DEST_META_KNOWN : DEST_META_LACKING);
}

enum resp3_verdict dest_resp3_known(const struct dest *d)
{
	if (d->resp3.asked_us && core_now(d->core) - d->resp3.asked_us < RESP3_AWAITED_US)
		return RESP3_ASKED;
	return d->resp3.is_lacking ? RESP3_LACKING : RESP3_ABLE;
}

bool dest_resp3_is_in_flight(const struct dest *d)
{
	return d->resp3.asked_us != 0;
}

bool dest_resp3_is_due(const struct dest *d)
{
	return !d->resp3.asked_us && core_now(d->core) >= d->resp3.until_us;
}

void dest_resp3_begin_question(struct dest *d)
{
	d->resp3.asked_us = core_now(d->core);
}

void dest_resp3_end_question(struct dest *d)
{
	struct core *core = d->core;
	const uint64_t now = core_now(core), asked_us = d->resp3.asked_us;
	d->resp3.until_us = now + ANSWER_HOLDS_US + (asked_us ? now - asked_us : 0) * PAUSE_FACTOR;
	d->resp3.asked_us = 0;
	if (asked_us && core->servers.on_resp3) core->servers.on_resp3(core);
}

/* Other errors concern the password or the server's state. */
static bool refuses_resp3(struct slice reply)
{
	if (slice_begins(reply, SLICE("-NOPROTO")) || slice_begins(reply, SLICE("-NOPERM ")))
		return true;
	/* Valkey 9 asks for a login before it calls a command unknown. HELLO has other words. */
	if (slice_begins(reply, SLICE("-NOAUTH Authentication required"))) return true;
	return slice_begins(reply, SLICE("-ERR ")) && quirks_refusal_of(reply) == ERR_CONNECT &&
	       !resp_is_servers_fault(reply);
}

bool dest_resp3_on_hello(struct dest *d, struct slice reply)
{
	const bool is_lacking = refuses_resp3(reply);
	/* The reply stays out of the log: it repeats the arguments, and so the password. */
	if (is_lacking && !d->resp3.is_lacking)
		log_notice("pool %s: HELLO 3 is refused, as server %s does not speak RESP3",
			   d->pool->spec->name, d->server->spec->ring_name);
	if (is_lacking || reply.p[0] != '-') d->resp3.is_lacking = is_lacking;
	if (reply.p[0] != '-') d->resp3.version = redis_version_of_hello(reply);
	d->resp3.owes_version = is_lacking;
	dest_resp3_end_question(d);
	return is_lacking;
}

uint32_t dest_redis_version(const struct dest *d)
{
	return d->resp3.version;
}

bool dest_resp3_begin_info(struct dest *d)
{
	if (!d->resp3.owes_version || d->resp3.asked_us || quirks_hangs_up(&d->quirks))
		return false;
	d->resp3.owes_version = false;
	dest_resp3_begin_question(d);
	return true;
}

void dest_resp3_on_info(struct dest *d, struct slice reply)
{
	if (reply.n > 0) d->resp3.version = redis_version_of_info(reply);
	dest_resp3_end_question(d);
}

uint16_t dest_scan_tag(const struct dest *d)
{
	const struct pool_server *server = d->server;
	char address[NET_NAME_MAX];
	const char *name = address;
	uint16_t port = 0;
	if (server->copy && server->copy->process[0]) {
		name = server->copy->process;
	} else if (server->name && !d->has_one_address) {
		name = server->spec->endpoint.host;
		port = server->spec->endpoint.port;
	} else {
		net_addr_name(server->name ? &d->addr : &server->addr, address);
	}
	return (uint16_t)(1 + XXH3_64bits_withSeed(name, strlen(name), port) % DEST_SCAN_TAG_MAX);
}
