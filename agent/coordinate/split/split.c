#include "agent/coordinate/split/split.h"

#include <stdarg.h>
#include <stdio.h>

#include "agent/config/agent_events.h"
#include "agent/coordinate/pool/replicas.h"
#include "common/base/clock.h"

void split_announce(struct split *s, const char *format, ...)
{
	char text[REPORT_WHY_SIZE], why[REPORT_WHY_SIZE + 100];
	va_list ap;
	va_start(ap);
	vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	snprintf(why, sizeof(why), "database %u to pool %.60s: %s", s->plan.database, s->plan.pool,
		 text);
	managed_pool_announce(s->mp, agent_event_name(AGENT_EVENT_SPLIT), why);
}

void split_say(struct split *s, enum split_phase phase, const char *format, ...)
{
	char detail[REPORT_WHY_SIZE];
	va_list ap;
	va_start(ap);
	vsnprintf(detail, sizeof(detail), format, ap);
	va_end(ap);
	text_make_valid(detail);
	if (phase != s->phase && split_phase_needs_operator(phase))
		split_announce(s, "%s: %s", split_phase_name(phase), detail);
	s->phase = phase;
	memcpy(s->detail, detail, sizeof(detail));
}

const struct pool_spec *split_source(const struct split *s)
{
	return s->mp->body->pools;
}

const struct primary_record *split_source_record(const struct split *s)
{
	const struct pool_spec *source = split_source(s);
	return pool_is_replicated(source) ? replicas_record(s->mp, source->servers->ring_name)
					  : NULL;
}

struct managed_pool *split_target(const struct split *s)
{
	struct managed_pool *target = managed_pool_find(s->mp->c, s->plan.pool);
	return target != NULL && target->has_spec ? target : NULL;
}

static void connect_to(struct split *s, struct split_instance **slot, const char *address,
		       const struct server_login *login)
{
	if (*slot != NULL && strcmp((*slot)->instance.address, address) != 0)
		split_instance_free(slot);
	if (*slot == NULL && address[0] != '\0')
		*slot = split_instance_new(s->mp, address, login, s->plan.database);
}

void split_connect(struct split *s, const struct split_record *plan)
{
	const struct pool_spec *source = split_source(s);
	const struct primary_record *record = split_source_record(s);
	struct server_login login = server_login_of(source, source->servers);
	char primary[INSTANCE_ADDRESS_SIZE] = "";
	if (plan->database != s->plan.database) split_reset(s);
	s->plan = *plan;
	if (record != NULL) memcpy(primary, record->primary.address, sizeof(primary));
	else if (!pool_is_replicated(source))
		instance_address_of(&source->servers->endpoint, primary);
	connect_to(s, &s->primary, primary, &login);
	login.db = plan->database; /* the target's label would be there */
	for (uint32_t i = 0; i < INSTANCES_MAX; i++)
		connect_to(s, &s->instances[i], i < plan->instance_count ? plan->instances[i] : "",
			   &login);
}

void split_reset(struct split *s)
{
	split_instance_free(&s->primary);
	for (uint32_t i = 0; i < INSTANCES_MAX; i++) split_instance_free(&s->instances[i]);
	*s = (struct split){ .mp = s->mp, .node = s->node };
}

struct split_mark split_mark_take(const struct split *s)
{
	const struct redis_role *role = &s->primary->instance.view.role;
	struct split_mark mark = { .offset = role->offset,
				   .key_count = s->primary->survey.key_count,
				   .taken_us = clock_now_us() };
	snprintf(mark.history, sizeof(mark.history), "%.40s", role->history);
	return mark;
}

const struct split_instance *split_mark_find_late(const struct split *s,
						  const struct split_mark *mark)
{
	for (uint32_t i = 0; i < s->plan.instance_count; i++) {
		const struct split_instance *instance = s->instances[i];
		const struct replica_view *v = &instance->instance.view;
		if (!split_instance_is_ready(instance, 0) || !v->role.is_linked || v->is_loading ||
		    !replica_view_is_at_offset(v) || strcmp(v->role.history, mark->history) != 0 ||
		    v->role.offset < mark->offset)
			return instance;
	}
	return NULL;
}
