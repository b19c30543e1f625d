#include "agent/promote/split_survey.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/promote/fitness.h"
#include "common/base/memory.h"
#include "common/client/foreign_client.h"

#define SAY(why, ...) snprintf(why, REPORT_WHY_SIZE, __VA_ARGS__)

enum { HALF_PERCENT = 50 };

/* Of a value such as "37.52%". 0 if it is missing or negative. */
static uint64_t whole_part(struct slice info, const char *name)
{
	char text[32] = "";
	redis_info_copy(info, name, text, sizeof(text));
	return text[0] == '-' ? 0 : strtoull(text, NULL, 10);
}

bool split_survey_read_info(struct split_survey *s, struct slice reply)
{
	struct slice info = resp_text(reply);
	if (info.p == NULL) return false;
	s->saved_s = whole_part(info, "rdb_last_save_time");
	s->is_saving = redis_info_is(info, "rdb_bgsave_in_progress", "1");
	s->is_writing_aof = redis_info_is(info, "aof_rewrite_in_progress", "1") ||
			    redis_info_is(info, "aof_rewrite_scheduled", "1");
	s->percent = redis_info_is(info, "loading", "1")
			 ? HALF_PERCENT + (uint32_t)(whole_part(info, "loading_loaded_perc") / 2)
			 : (uint32_t)(whole_part(info, "master_sync_perc") / 2);
	s->key_count = 0;
	for (struct info_database db; redis_info_next_database(&info, &db);)
		if (db.number == s->database) s->key_count = db.keys;
	return true;
}

bool split_survey_read_clients(struct split_survey *s, struct slice reply)
{
	struct slice rest = resp_text(reply);
	if (rest.p == NULL) return false;
	s->foreign_count = 0;
	for (struct listed_client client; client_list_next(&rest, &client);) {
		uint64_t database = 0;
		slice_number(client_list_field(client.line, "db"), &database);
		if (database != s->database || foreign_client_kind(&client) == CONNECTION_OWN)
			continue;
		const struct slice host = foreign_client_host(&client);
		if (s->foreign_count++ == 0)
			snprintf(s->foreign_host, sizeof(s->foreign_host), "%.*s", (int)host.n,
				 host.p);
	}
	return true;
}

bool split_survey_has_only_proxies(const struct split_survey *s, char why[REPORT_WHY_SIZE])
{
	if (s->foreign_count == 0) return true;
	SAY(why, "%u %s database %u without a proxy, %sfrom %s. Point %s at a proxy, or stop %s",
	    s->foreign_count, s->foreign_count == 1 ? "client uses" : "clients use", s->database,
	    s->foreign_count == 1 ? "" : "the first ", s->foreign_host,
	    s->foreign_count == 1 ? "it" : "them", s->foreign_count == 1 ? "it" : "them");
	return false;
}

bool split_survey_is_fit(const struct instance *primary, const struct instance *instance,
			 bool accepts_worse, char why[REPORT_WHY_SIZE])
{
	char reason[REPORT_WHY_SIZE];
	struct server_case *c = xcalloc(1, sizeof(*c));
	c->settings.uses_all_databases = true;
	c->settings.accepts_worse = accepts_worse;
	const bool fits = fitness_check(c, primary, instance, reason);
	if (!fits) SAY(why, "%.100s %.450s", instance->address, reason);
	free(c);
	return fits;
}

bool split_survey_admits(const struct instance *primary, const struct instance *instance,
			 bool accepts_worse, char why[REPORT_WHY_SIZE])
{
	const struct replica_view *v = &instance->view;
	const char *address = instance->address;
	if (!instance->is_answering) SAY(why, "%s does not answer: %s", address, instance->why);
	else if (v->is_too_old) SAY(why, "%s is older than Redis 6.2", address);
	else if (v->is_cluster) SAY(why, "%s is a node of a Redis Cluster", address);
	else if (instance->port == 0)
		SAY(why, "%s is a Unix socket, and cannot replicate", address);
	else if (v->is_loading) SAY(why, "%s is loading its data", address);
	else if (v->role.is_replica && !replica_view_is_detached(v))
		SAY(why, "%.200s is a replica of %.200s:%llu. Use an empty Redis", address,
		    v->master_host, (unsigned long long)v->master_port);
	else if (v->key_count > 0)
		SAY(why, "%s has keys, which the split would delete. Use an empty Redis", address);
	else return split_survey_is_fit(primary, instance, accepts_worse, why);
	return false;
}
