/* visit.h - a "visit" is the state of one connection that takes a sample of a server's settings and
 * keys. sampling.c owns it. redis_sample.c or memcached_sample.c sends the requests.
 *
 * Threads:   one.
 * Ownership: see sampling.c; this header has only types.
 * Errors:    are stored in the sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_VISIT_H
#define TWINRING_AGENT_CTL_DOCTOR_VISIT_H

#include "agent/ctl/doctor/sample.h"
#include "agent/server/redis_needs.h"

enum visit_state {
	VISIT_ASKS,
	VISIT_WAITS,	   /* memcached's crawler is busy; ask again at the next timer tick */
	VISIT_NEEDS_LOGIN, /* reconnect, and log in */
	VISIT_IS_OVER,
};

enum { VISIT_DATABASES_MAX = 64 };

struct sample_visit {
	struct server_sample *sample; /* NULL if this slot is free for the next server */
	struct server_conn *conn;
	enum visit_state state;
	uint64_t began_us;
	bool logs_in;
	struct {
		uint32_t page_count;
		/* With has_all_databases: those besides 0 that have keys, and are still to be
		 * listed. */
		uint32_t databases[VISIT_DATABASES_MAX], database_count;
		size_t next_row; /* index of the command whose ACL DRYRUN reply comes next */
		struct redis_lacks lacks;
		bool lacks_own_keys;
		void (*after_rights)(struct sample_visit *v);
	} redis;
	struct {
		bool has_settings, is_crawling, lists_by_lru;
		int64_t lister_count;
		const char *waits_for; /* why the state was VISIT_WAITS (a static string) */
		/* Why the server cannot list its keys (a static string), or NULL. */
		const char *no_list;
	} memcached;
};

#endif
