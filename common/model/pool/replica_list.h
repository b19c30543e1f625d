/* replica_list.h - the settings for replicas: lists of addresses and racks, and keywords.
 *
 * replication.h gives the settings their meaning.
 *
 * Threads:   any; nothing is shared.
 * Ownership: a list owns its texts. settings_copy() and settings_fini() copy and free it.
 * Errors:    settings.h reports a wrong value with the reason.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_REPLICA_LIST_H
#define TWINRING_COMMON_MODEL_POOL_REPLICA_LIST_H

#include "common/base/scratch.h"
#include "common/model/document/settings.h"
#include "common/model/pool/endpoint.h"

enum { REPLICAS_MAX = 15, SENTINELS_MAX = 16, RACK_BYTES_MAX = 64 };

/* Who makes a replica the primary. */
enum promoted_by {
	PROMOTED_BY_UNSET,    /* the option is not set: pool_promoted_by() gives the default */
	PROMOTED_BY_AGENT,    /* the coordinator */
	PROMOTED_BY_OPERATOR, /* the coordinator, but only after `twinringctl promote` */
	PROMOTED_BY_SENTINEL,
	PROMOTED_BY_OTHER,
};

/* Which instance answers a read. */
enum read_from { READS_PRIMARY, READS_CONFIRMED, READS_NEAR, READS_REPLICAS };

struct replica_spec {
	struct endpoint endpoint;
	char *rack; /* NULL: not known */
};

struct replica_list {
	struct replica_spec *items;
	uint32_t count;
};

struct rack_list {
	char **names;
	uint32_t count;
};

/* NULL for PROMOTED_BY_UNSET. */
const char *promoted_by_name(enum promoted_by who);
/* NULL beyond the last value of enum read_from. */
const char *reads_name(unsigned reads);

/* Read "ADDRESS" or "ADDRESS RACK". ADDRESS is host:port, [v6]:port or /socket. Returns NULL, or
 * what is wrong with the text. After success the caller frees *out with replica_spec_fini(). */
const char *replica_spec_parse(const char *text, struct replica_spec *out);
/* Append the replica in the syntax of replica_spec_parse(): "ADDRESS RACK", or just "ADDRESS". */
void replica_spec_print(const struct replica_spec *instance, struct scratch *out);
void replica_spec_fini(struct replica_spec *instance);

/* The index of the first item with this endpoint, or -1. */
int replica_list_find(const struct replica_list *list, const struct endpoint *endpoint);

/* Returns NULL, or what is wrong with this name of a rack. */
const char *rack_name_fault(const char *name);

/* Readers for settings; each comment names the field's type. Unset values are omitted from JSON. */
extern const struct setting_ops replicas_ops;	 /* struct replica_list */
extern const struct setting_ops sentinels_ops;	 /* struct replica_list, without racks */
extern const struct setting_ops rack_ops;	 /* char * */
extern const struct setting_ops rack_list_ops;	 /* struct rack_list */
extern const struct setting_ops promoted_by_ops; /* enum promoted_by */

#endif
