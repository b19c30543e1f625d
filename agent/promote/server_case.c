#include "agent/promote/server_case.h"

#include <stdarg.h>
#include <stdio.h>

#include "agent/server/server_label.h"

enum { STALE_MIN_MS = 1000, STALE_MIN_PROBES = 3 };

void instance_address_of(const struct endpoint *endpoint, char out[INSTANCE_ADDRESS_SIZE])
{
	struct scratch text = { 0 };
	replica_spec_print(&(struct replica_spec){ .endpoint = *endpoint }, &text);
	snprintf(out, INSTANCE_ADDRESS_SIZE, "%.*s", (int)text.n, text.p);
	scratch_fini(&text);
}

void instance_set_address(struct instance *instance, const char *address)
{
	struct replica_spec parsed;
	snprintf(instance->address, sizeof(instance->address), "%s", address);
	if (replica_spec_parse(address, &parsed) != NULL) return;
	snprintf(instance->host, sizeof(instance->host), "%s", parsed.endpoint.host);
	instance->port = parsed.endpoint.port;
	replica_spec_fini(&parsed);
}

struct instance *case_instance(const struct server_case *c, const char *address)
{
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (strcmp(c->instances[i]->address, address) == 0) return c->instances[i];
	return NULL;
}

struct instance *case_primary(const struct server_case *c)
{
	return c->has_record ? case_instance(c, c->record.primary.address) : NULL;
}

bool instance_is(const struct instance *instance, const char *process)
{
	return instance && instance->is_answering &&
	       strcmp(instance->view.role.process, process) == 0;
}

bool case_is_follower(const struct server_case *c, const struct instance *instance)
{
	const struct follower_entry *follower =
	    primary_record_follower(&c->record, instance->address);
	return follower && instance_is(instance, follower->process);
}

bool case_follows_as(const struct server_case *c, const struct instance *instance,
		     enum follower_state state)
{
	return case_is_follower(c, instance) &&
	       primary_record_follower(&c->record, instance->address)->state == state;
}

bool case_has_follower_process(const struct server_case *c, const char *process)
{
	for (uint32_t i = 0; i < c->record.follower_count; i++)
		if (strcmp(c->record.followers[i].process, process) == 0) return true;
	return false;
}

/* How long to wait for a primary that may just be running a slow command, or 0. A promotion would
 * lose that command. If an operator has asked for a promotion, the primary gets no extra time. */
static uint64_t slow_command_ms(const struct server_case *c, const struct instance *instance)
{
	if (!c->settings.waits_for_busy || c->has_wish || instance != case_primary(c)) return 0;
	if (instance_refusal(instance) == FAULT_BUSY) return SCRIPT_PRIMARY_MS;
	return instance->is_stalled ? BUSY_PRIMARY_MS : 0;
}

/* True if something besides this coordinator's probes shows that `instance` has failed. For the
 * primary, the evidence is the nannies' vote against it. For a replica, the evidence is that the
 * primary gets acknowledgements from no replica at all. */
static bool others_miss(const struct server_case *c, const struct instance *instance)
{
	const struct instance *primary = case_primary(c);
	if (instance == primary) return c->nannies == NANNIES_FIND_BAD;
	return instance_is(primary, c->record.primary.process) && primary->view.acking_count == 0;
}

bool case_has_failed(const struct server_case *c, const struct instance *instance)
{
	const struct case_settings *s = &c->settings;
	if (c->has_record && instance->is_refusing) return true;
	/* If the connection is closed, a probe fails at once, even though the instance may be
	 * healthy. So wait for at least one timeout, which gives the coordinator time to
	 * reconnect. */
	uint64_t ms = (uint64_t)(s->fall - 1) * s->interval_ms;
	if (ms < s->timeout_ms) ms = s->timeout_ms;
	/* A new coordinator need not wait for its own probes if others already see the failure. */
	if (!instance->was_heard && others_miss(c, instance)) ms = 0;
	if (ms < slow_command_ms(c, instance)) ms = slow_command_ms(c, instance);
	return instance->failing_us != 0 && !instance->is_in_handshake &&
	       c->now_us >= instance->failing_us + ms * 1000;
}

enum fault instance_refusal(const struct instance *instance)
{
	return instance->is_answering ? FAULT_NONE : fault_quoted_in(instance->why);
}

const char *instance_silence(const struct instance *instance)
{
	const enum fault refusal = instance_refusal(instance);
	return fault_description(refusal != FAULT_NONE ? refusal : FAULT_UNREACHABLE);
}

uint64_t case_stale_us(const struct server_case *c)
{
	const struct case_settings *s = &c->settings;
	const uint64_t probes = s->fall > STALE_MIN_PROBES ? s->fall : STALE_MIN_PROBES;
	const uint64_t ms = probes * s->interval_ms;
	return (ms > STALE_MIN_MS ? ms : STALE_MIN_MS) * 1000;
}

bool case_owns_label(const struct server_case *c, const struct label *label)
{
	const struct case_settings *s = &c->settings;
	if (strcmp(label->server, s->server) != 0) return false;
	if (strcmp(label->pool, s->pool) == 0 &&
	    (strcmp(label->cluster, s->cluster) == 0 || names_have(s->former, label->cluster)))
		return true;
	/* If the server has no record yet, also accept a label that names another fleet or pool,
	 * provided that the label names the same ring. In that case the servers are the same as
	 * before: either the tree was recreated, or the pool was renamed. */
	return !c->has_record && label->ring[0] && strcmp(label->ring, s->ring) == 0;
}

bool case_is_labelled_primary(const struct server_case *c, const struct instance *instance)
{
	const struct replica_view *v = &instance->view;
	return instance->is_answering && v->role.is_master && v->label.term > 0 &&
	       case_owns_label(c, &v->label) && strcmp(v->label.process, v->role.process) == 0;
}

bool case_evicts_own_keys(const struct server_case *c, const struct replica_view *v)
{
	return v->evicts_unwritten || (c->settings.uses_all_databases && v->evicts_at_random);
}

bool case_all_answer(const struct server_case *c)
{
	for (uint32_t i = 0; i < c->instance_count; i++)
		if (c->instances[i]->is_listed && !c->instances[i]->is_answering) return false;
	return true;
}

uint64_t case_highest_term(const struct server_case *c)
{
	uint64_t term = 0;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		const struct instance *instance = c->instances[i];
		const struct label *label = &instance->view.label;
		/* Ignore an instance that is only in a pending spec: a higher term in its label
		 * must not cause the primary to be replaced. */
		if (c->has_record && !instance->is_listed && instance != case_primary(c)) continue;
		if (instance->is_answering && case_owns_label(c, label) && label->term > term)
			term = label->term;
	}
	return term;
}

struct instance_process instance_process_of(const struct instance *instance)
{
	struct instance_process p = { 0 };
	snprintf(p.address, sizeof(p.address), "%s", instance->address);
	snprintf(p.process, sizeof(p.process), "%.40s", instance->view.role.process);
	return p;
}

void case_hurry(struct server_case *c, uint32_t ms)
{
	if (c->hurry_ms == 0 || ms < c->hurry_ms) c->hurry_ms = ms;
}

bool step_command(struct step *out, enum step_kind kind, struct instance *instance)
{
	out->kind = kind;
	out->instance = instance;
	return true;
}

bool step_record(struct step *out, const struct primary_record *record, const char *format, ...)
{
	va_list args;
	out->kind = STEP_RECORD;
	out->record = *record;
	va_start(args, format);
	vsnprintf(out->why, sizeof(out->why), format, args);
	va_end(args);
	return true;
}

bool step_refuse(struct step *out, const char *format, ...)
{
	va_list args;
	out->kind = STEP_ANSWER;
	va_start(args, format);
	vsnprintf(out->why, sizeof(out->why), format, args);
	va_end(args);
	text_make_valid(out->why);
	return true;
}
