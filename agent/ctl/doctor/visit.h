/* visit.h - the state of one connection that takes a sample. sampling.c owns it, and
 * redis_sample.c or memcached_sample.c asks the questions.
 *
 * Threads:   one.
 * Ownership: see sampling.c; this header has only types.
 * Errors:    go into the sample.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_VISIT_H
#define TWINRING_AGENT_CTL_DOCTOR_VISIT_H

#include "agent/ctl/doctor/sample.h"
#include "agent/server/redis_needs.h"

enum visit_state {
	VISIT_ASKS,
	VISIT_WAITS,	   /* until the next tick; then the requests begin again */
	VISIT_NEEDS_LOGIN, /* reconnect, and log in */
	VISIT_IS_OVER,
};

struct sample_visit {
	struct server_sample *sample; /* NULL: the visit is free for the next server */
	struct server_conn *conn;
	enum visit_state state;
	uint64_t began_us;
	bool logs_in;
	struct {
		uint32_t page_count;
		size_t next_row; /* the needed command that the next answer is about */
		struct redis_lacks lacks;
		bool lacks_own_keys;
		void (*after_rights)(struct sample_visit *v);
	} redis;
	struct {
		bool has_settings, is_crawling, lists_by_lru;
		int64_t lister_count;
		const char *waits_for; /* static; why the state was VISIT_WAITS */
		const char *no_list;   /* static; why the server cannot list its keys, or NULL */
	} memcached;
};

#endif
