/* route_spec.h - a route as a tree of typed options, and what follows from those options alone.
 *
 * route_reader.h makes such a tree from a document. The proxy builds its handles from it, and the
 * agent uses it to see where keys go. route_types.def lists the types and their options.
 *
 * Threads:   any; a call touches only its arguments.
 * Ownership: a spec owns its texts and its children.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_SPEC_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_SPEC_H

#include "common/base/scratch.h"
#include "common/model/routes/route_policy.h"

enum route_type {
#define ROUTE_TYPE(id, ...) ROUTE_##id,
#include "common/model/routes/route_types.def"
#undef ROUTE_TYPE
	ROUTE_TYPE_MAX
};

/* --- values of options ----------------------------------------------------------------------- */

/* Kinds of commands that have rates and failover errors of their own. */
enum route_kind { ROUTE_GETS, ROUTE_SETS, ROUTE_DELETES, ROUTE_OTHERS, ROUTE_KINDS };

struct route_rate {
	double per_s; /* 0: as many as come                    */
	double burst; /* so many at once, after a quiet second */
};

/* SlowWarmUpRoute: when is a server cold, and how much does it get? Parts of 1. */
struct route_warmth {
	double cold_below, warm_from; /* hits of all reads */
	double least, step;	      /* of all reads: least + step * hits */
	double reads;		      /* so many, before anything is known */
};

struct route_keys {
	char **keys; /* sorted by strcmp() */
	uint32_t count;
};

/* The first member in the options of each type that fails over. */
struct failover_options {
	uint32_t errors[ROUTE_KINDS]; /* that cause a failover: 1 << enum route_error */
	struct failover_policy policy;
	bool tags_keys;
};

/* In the order of their words in route_types.def. */
enum unknown_prefix { UNKNOWN_PREFIX_ERROR, UNKNOWN_PREFIX_DEFAULT };
enum exptime_action { EXPTIME_SET, EXPTIME_MIN };
enum majority_compare { COMPARE_KINDS, COMPARE_BYTES };
enum on_mismatch { MISMATCH_FIRST, MISMATCH_ERROR };
enum delete_policy { DELETE_POLICY_BOTH, DELETE_POLICY_SPOOL, DELETE_POLICY_FAILOVER };

/* One struct for each type. A text that the route does not give is NULL. */
union route_options {
#define ROUTE_FIELDS(...) __VA_ARGS__
#define ROUTE_STRUCT(...)   \
	struct {            \
		__VA_ARGS__ \
	}
#define ROUTE_TYPE(id, name, fields, ...) ROUTE_STRUCT(ROUTE_FIELDS fields) name;
#include "common/model/routes/route_types.def"
#undef ROUTE_TYPE
};

/* --- the tree -------------------------------------------------------------------------------- */

struct route_spec;

struct route_child {
	char *when; /* a prefix, an operation, a group; NULL: in all other cases, or always */
	struct route_spec *route;
};

struct route_spec {
	enum route_type type;
	char *name;	 /* the text that stands for the route; NULL: it is a mapping */
	bool needs_pool; /* the first child must lead straight to a pool */
	struct route_child *children; /* in the order of the type's options */
	uint32_t count;
	union route_options options;
};

/* True if the tree has a route of this type. */
bool route_spec_has_type(const struct route_spec *s, enum route_type type);

/* The child with the longest prefix of `key`, else the wildcard, else s->count. */
uint32_t route_child_by_prefix(const struct route_spec *s, struct slice key);
/* The child for this operation or group, else the default child, else s->count. */
uint32_t route_child_by_word(const struct route_spec *s, const char *word);
/* True if the MigrateRoute `s` sends a key with this hash to its new child at this Unix time. */
bool route_has_migrated(const struct route_spec *s, struct slice hashed_key, uint64_t now_s);

/* Append the name that the ModifyKeyRoute `s` gives to `key`. */
void route_modify_key(const struct route_spec *s, struct slice key, struct scratch *out);

/* True if the text has the form "/region/cluster/". */
bool route_is_region(const char *text);

#endif
