/* survey.h - facts about the Redis servers of a transition: which ones answer, which commands they
 * allow, whose data each has, and how well it keeps them.
 *
 * A server is an address: one that is in both rings is asked once. A server with replicas is
 * asked at its primary. The survey has three stages:
 *
 *   facts    each server describes itself, and every command is tried there
 *   look     each server restores a dump of each format in the pool. If a server lacks the commands
 *            of a type, or limits the user to some keys, the sources are scanned for such a key
 *   samples  where the user is limited to some keys, keys of the sources are tried
 *
 * Threads:   the loop's; nothing blocks. `done` is called once, later, and may free the survey.
 * Ownership: the pools are borrowed for the call. The facts are the survey's.
 * Errors:    a server that does not answer is a fact like others.
 */
#ifndef TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_H
#define TWINRING_AGENT_COORDINATE_TRANSITION_SURVEY_H

#include "agent/coordinate/transition/restart_watch.h"
#include "agent/server/primary_watch.h"
#include "agent/server/probe.h"
#include "agent/server/redis_memory.h"
#include "agent/server/redis_needs.h"
#include "agent/server/search_indexes.h"
#include "common/model/pool/label.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/topology.h"
#include "common/net/io.h"

enum persistence { PERSISTENCE_UNKNOWN, PERSISTENCE_NONE, PERSISTENCE_SOME };

struct surveyed {
	char *name; /* in the next ring if it is there, else in the ring in force */
	char *host;
	uint16_t port;
	bool is_source, is_target; /* in the ring in force; in the next one */
	bool answers;
	bool refuses;  /* without `answers`: it lives, but sends errors or is too slow */
	char why[200]; /* why it does not answer */
	char run_id[48], version[24], policy[32];
	bool is_valkey;			     /* `version` is that of Valkey */
	char master[100];		     /* host:port; "": it is a master */
	struct replication_position copied;  /* from its former master, when it was promoted */
	struct replication_position written; /* when the restart watch last reached it       */
	enum persistence persistence;
	bool has_aof, has_snapshot; /* as far as INFO tells */
	int64_t clock_ms;	    /* its clock is so much ahead of ours */
	uint64_t keys;		    /* about, and without those that begin with "twinring:" */
	struct redis_memory memory;
	struct redis_lacks lacks;
	struct search_indexes indexes;
	bool modules_known;
	char modules[200];	   /* their names, with a blank before and behind each */
	const char *cannot_read;   /* name of a server whose dumps it cannot read, or NULL */
	char stuck_key[100];	   /* mentions a key that cannot be moved; "": none ... */
	enum redis_need stuck_for; /* ... and what is lacking for it */
	char uncopied[200]; /* a server with replicas: why the wait for a copy has failed, or "" */
	bool alone;	    /* a server with replicas: none of them is in step */
	bool has_events;    /* it is known to send keyspace notifications */
	char other_settings[400]; /* a new server: those in which it differs from the pool, or "" */
	char worse_settings[400]; /* a new server: see size_settings_put_worse(); or "" */
	bool has_label;
	struct label label;
};

struct survey;

typedef void (*survey_fn)(void *ctx, const struct surveyed *servers, uint32_t count);

/* Lost servers (see `rules`), and ejected ones of a cache, are not asked, and not in the result. */
struct survey *survey_new(struct io_loop *l, const struct pool_spec *ring,
			  const struct pool_spec *next, const struct transition_rules *rules,
			  const struct restart_watch *watch, const struct primary_watch *primaries,
			  survey_fn done, void *ctx);
/* Sets *s to NULL; NULL is a no-op. */
void survey_free(struct survey **s);

#endif
