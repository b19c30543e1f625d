/* route_types.h - the table of route types: the options and the properties of each type.
 *
 * route_types.def has the rows. The proxy, the agent and twinringctl all read this table.
 *
 * A route decides which pools get a request. Its children are the routes that it passes requests
 * to. A route is "above Redis" if it leads to Redis pools.
 *
 * Threads:   any; the table is constant.
 * Ownership: all results are borrowed from the table.
 * Errors:    a lookup returns NULL, or ROUTE_VALUE_NONE.
 */
#ifndef TWINRING_COMMON_MODEL_ROUTES_ROUTE_TYPES_H
#define TWINRING_COMMON_MODEL_ROUTES_ROUTE_TYPES_H

#include "common/model/routes/route_spec.h"

/* What an option holds, and the C type of its field in `union route_options`. */
enum param_type {
	PARAM_NONE,
	PARAM_ROUTE,	/* one child */
	PARAM_ROUTES,	/* one child, or a list of them */
	PARAM_CHOICES,	/* a mapping of words to children */
	PARAM_POOL,	/* char *: the name of a pool */
	PARAM_TEXT,	/* char * */
	PARAM_KEY_PART, /* char *: text that may be part of a key */
	PARAM_REGION,	/* char *: "/region/cluster/", or empty */
	PARAM_WORD,	/* an enum: the index in `words` */
	PARAM_NUMBER,	/* uint32_t */
	PARAM_SIGNED,	/* int32_t: each negative number becomes -1 */
	PARAM_BOOL,	/* bool */
	PARAM_ERRORS,	/* uint32_t[ROUTE_KINDS] */
	PARAM_KEYS,	/* double[2]: a range within 0 to 1 */
	PARAM_LISTED,	/* struct route_keys */
	PARAM_SERVERS,	/* uint32_t[2]: a range of server indexes */
	PARAM_PART,	/* double: from 0 to 1 */
	PARAM_RATES,	/* struct route_rate[ROUTE_KINDS] */
	PARAM_WARMTH,	/* struct route_warmth */
	PARAM_LATE,	/* read by route_rule.finish(), after the route's children */
};

/* Tells whether a word is the name of a Redis command. */
typedef bool route_command_fn(const char *name);

/* One option of a route type. */
struct route_param {
	const char *key;
	enum param_type type;
	size_t offset; /* of its field in `union route_options` */
	const char *help;
	const char *unit; /* for the manual: a number's unit, or the kind of a PARAM_LATE value */
	bool required;
	bool memcached_only;  /* this flag or number must be 0 if the route leads to Redis */
	uint32_t least, most; /* the range of a number; `most` 0: no upper limit */
	const char *words[5]; /* for PARAM_WORD: the choices, the default first, then NULL */
	/* PARAM_CHOICES: true if `word` may be a key of the mapping. NULL: any word may. */
	bool (*is_choice)(const char *word, route_command_fn *is_redis_command);
};

/* Says to which children a route of this type sends a key, while all servers are up. The agent uses
 * this to refuse an edit of the routes that would make stored keys unreachable. A child does not
 * count if no client ever reads its data, as with the shadow of a ShadowRoute. */
enum route_spread {
	SPREAD_FIRST_CHILD,
	SPREAD_POOL,
	SPREAD_NOWHERE,
	SPREAD_ERROR,
	SPREAD_RENAMED,	   /* the first child, under the name from route_modify_key() */
	SPREAD_AFTER_MISS, /* the first child; after a miss, reads try the others */
	SPREAD_ALL,
	SPREAD_WRITES_TO_ALL, /* reads go to the first child */
	SPREAD_BY_HASH,
	SPREAD_BY_LOT, /* at random, or depending on the proxy's host */
	SPREAD_BY_PREFIX,
	SPREAD_BY_OPERATION,
	SPREAD_BY_GROUP,
	SPREAD_BY_TIME,
};

enum { ROUTE_PARAMS_MAX = 8 };

struct route_rule {
	const char *name;	       /* as users write it */
	const char *summary, *details; /* Markdown; `details` may be NULL */
	const char *example;	       /* YAML */
	/* The options. The short form "Type|text" sets the first one. */
	struct route_param params[ROUTE_PARAMS_MAX + 1];
	union route_options defaults;
	enum route_spread spread;
	bool memcached_only;
	bool may_be_empty; /* it needs no child */
	/* The first child must be a PoolRoute. That PoolRoute may be wrapped in routes whose types
	 * have `wraps_pool`. */
	bool needs_pool;
	/* This type may stand between a `needs_pool` route and its PoolRoute. */
	bool wraps_pool;

	/* Hooks; each may be NULL. `n` is the route's node in the document, for error messages. */

	/* Read the remaining options. Runs after the children and the ordinary options have been
	 * read. */
	void (*finish)(struct route_spec *s, const struct node *n, struct report *r);
	/* Free what finish() has allocated. */
	void (*fini)(struct route_spec *s);
	/* Report what is wrong with the route as a whole. */
	void (*check)(const struct route_spec *s, const struct node *n, struct report *r);
	/* True if the route can be replaced by its first child. */
	bool (*has_no_effect)(const struct route_spec *s);
	/* Why this route cannot be used with Redis pools, or NULL. */
	const char *(*redis_misfit)(const struct route_spec *s);
};

extern const struct route_rule route_rules[ROUTE_TYPE_MAX];

#define ROUTE_PARAM_FOREACH(p, rule) for (const struct route_param *p = (rule)->params; p->key; p++)

const struct route_rule *route_rule_find(struct slice name);
const struct route_param *route_param_find(const struct route_rule *rule, const char *key);
/* The value of a PARAM_NUMBER or PARAM_BOOL; 0 for any other option. */
uint32_t route_param_number(const struct route_param *p, const union route_options *options);
/* The value of the route's PARAM_TEXT `key`; NULL: it has none. */
const char *route_option_text(const struct route_spec *s, const char *key);
/* True if an OperationSelectorRoute above memcached may name this operation. */
bool route_is_memcached_operation(const char *name);

/* As in configurations: "PoolRoute". */
const char *route_type_name(enum route_type type);
bool route_is_type(const char *name);

/* The kind of value that an option of a route takes. This is for code that generates routes. */
enum route_value {
	ROUTE_VALUE_NONE,    /* the type has no such key  */
	ROUTE_VALUE_PLAIN,   /* a text, a number, a list  */
	ROUTE_VALUE_ROUTE,   /* one route                 */
	ROUTE_VALUE_ROUTES,  /* several routes */
	ROUTE_VALUE_CHOICES, /* a mapping of words to routes */
};
enum route_value route_value_of(const char *type, const char *key);
/* Returns the option that the short form "Type|text" sets. NULL if the type is unknown or has no
 * options. */
const char *route_first_key(const char *type);

#endif
