/* sample.h - the sample of one server: its version, its size, some of its key names, and the
 * features of Twinring that cannot work with it.
 *
 * Threads:   one.
 * Ownership: a sample borrows the texts of `peer`, and owns all else until sample_fini().
 * Errors:    a server that could not be sampled has the reason in `why`.
 */
#ifndef TWINRING_AGENT_CTL_DOCTOR_SAMPLE_H
#define TWINRING_AGENT_CTL_DOCTOR_SAMPLE_H

#include "common/client/server_conn.h"

enum { SAMPLE_WHY_MAX = 240 };

struct server_sample {
	struct server_peer peer;
	uint32_t wanted_count; /* how many keys to list; 0: none */
	bool is_cluster_seed;
	bool has_all_databases; /* the pool is `single`, so its clients can SELECT any database */

	bool answers;
	char why[SAMPLE_WHY_MAX]; /* why sampling failed; empty if it succeeded */
	char version[64];	  /* such as "Redis 7.0.15"; empty if not known */
	/* The same for two names of one server, and for a primary and its replicas: the replication
	 * id, or else the run_id, or else the numeric address. Empty if not known. */
	char identity[NET_NAME_MAX];
	/* List of {feature, why}: Twinring's features that cannot work with this server. */
	json_t *limits;
	bool knows_rights; /* Redis has answered ACL DRYRUN */
	bool knows_total, knows_memory;
	uint64_t total_keys, memory_bytes; /* both are for the pool's databases */
	uint64_t keys_in_db0;
	/* True if the pool has a password, but the server requires none. Checked only if the pool's
	 * database is not 0. */
	bool has_no_password;

	struct scratch names; /* the keys, one after the other */
	uint32_t *ends;	      /* for each key, the offset in `names` at which it ends */
	uint32_t key_count;
	/* How many of Twinring's internal keys were listed; they are not in `names`. */
	uint32_t own_count;
};

/* Keep a key that the server has listed, unless the sample is full. */
void sample_add_key(struct server_sample *s, struct slice key);
bool sample_is_full(const struct server_sample *s);
struct slice sample_key(const struct server_sample *s, uint32_t index);

/* sample_fail() records why sampling failed; only the first reason is kept. sample_rule_out()
 * records a feature that cannot work with this server. Both replace unprintable characters, because
 * the text may quote the server. */
void sample_fail(struct server_sample *s, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void sample_rule_out(struct server_sample *s, const char *feature, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void sample_set_version(struct server_sample *s, const char *program, struct slice number);
/* True if the version is known, and is lower than MAJOR.MINOR. */
bool sample_is_older(const struct server_sample *s, unsigned major, unsigned minor);

static inline bool sample_has_failed(const struct server_sample *s)
{
	return s->why[0] != '\0';
}

/* True if both are the same database of the same server, or of its replicas. */
bool sample_is_same_store(const struct server_sample *a, const struct server_sample *b);

void sample_fini(struct server_sample *s);

#endif
