/* spec.h - what operators want of one pool: the content of pools/P/spec.
 *
 * A spec has the options of the pool itself, and options that say how the pool may change: mode,
 * transition, failover, pins, health checks, ejection. Only the coordinator acts on a spec: it
 * makes a ring body and a state from it, which the agents follow. twinringctl checks a spec before
 * it writes it.
 *
 * Threads:   a parsed spec never changes; any thread may read it.
 * Ownership: the caller frees it with spec_free().
 * Errors:    every problem is reported as label:line:column and a reason.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_SPEC_H
#define TWINRING_COMMON_MODEL_POOL_SPEC_H

#include "common/model/document/issues.h"
#include "common/model/document/settings.h"
#include "common/model/pool/dns_source.h"
#include "common/model/pool/helm_mark.h"
#include "common/model/pool/server_set.h"
#include "common/model/pool/pool_defaults.h"
#include "common/model/pool/topology.h"

#define SPEC_TEXT_MAX (512u << 10) /* bytes; a znode holds 1 MiB with all that travels with it */

enum pool_mode {
	MODE_CACHE,   /* lost values can be read from elsewhere */
	MODE_STORAGE, /* Redis as a store: nothing may be lost  */
};

/* The mode of a Redis pool whose spec has no `mode`. Only an operator can make a pool a cache. */
enum omitted_mode {
	OMITTED_IS_STORAGE, /* a new pool, or a storage pool: a cache's options are refused */
	OMITTED_IS_CACHE,   /* a cache is in force, and stays one */
	/* The pool is in force, and no record says that its servers may be flushed. It is a cache
	 * only if it has a cache's options, as in the release that applied its spec. */
	OMITTED_FOLLOWS_OPTIONS,
};

enum transition_kind {
	TRANSITION_INSTANT,  /* the new ring at once                    */
	TRANSITION_TWO_RING, /* step by step, keys are moved meanwhile  */
};

/* What happens to a server before it serves again. */
enum on_rejoin { REJOIN_FLUSH, REJOIN_KEEP };

enum pin {
	PIN_NONE, /* by votes of the nannies */
	PIN_OUT,  /* ejected by hand         */
	PIN_IN,	  /* never ejected           */
};

enum probe_kind {
	PROBE_AUTO, /* the pool's protocol                    */
	PROBE_MEMCACHED,
	PROBE_REDIS,
	PROBE_TCP,
	PROBE_HTTP,
	PROBE_SCRIPT,
	PROBE_NONE, /* not probed, so never ejected by vote   */
	PROBE_KIND_MAX
};

struct health_spec {
	enum probe_kind probe; /* never PROBE_AUTO once parsed                               */
	uint32_t interval_ms;  /* from the start of one probe to the start of the next       */
	uint32_t timeout_ms;   /* <= interval_ms                                             */
	uint32_t fall;	       /* bad probes in a row until it is down, >= 1                 */
	uint32_t rise;	       /* good probes in a row until it is up, >= 1                  */
	char *http_path;       /* begins with '/'                                            */
	uint16_t http_port;    /* 0: the server's own                                        */
	char *script;	       /* a file's name in the agent's own folder of scripts, or NULL */
	bool waits_for_busy; /* with replicas, `fall` is unstated: a busy primary gets more time */
	bool waits_for_timeout; /* a storage pool omits `fall`: a silent server gets `timeout_ms` */
	bool has_default_fall;	/* of a cache: a server that refuses turns bad sooner */
};

struct ejection_spec {
	uint32_t cap_percent; /* of the pool's servers, though always one                      */
	uint32_t min_interval_ms;  /* between two ejections                                     */
	uint32_t backoff_ms;	   /* out for so long at least, doubled each time               */
	uint32_t backoff_max_ms;   /* >= backoff_ms                                             */
	uint32_t quarantine_after; /* ejections within an hour after which only a person lets it
				    * back; 0: never                                           */
	/* Of a cache. Such a limit does not count a server that refuses connections. */
	bool has_default_cap, has_default_backoff, has_default_quarantine;
};

/* How a pool comes from one ring to the next, with TRANSITION_TWO_RING. */
struct moving_spec {
	uint32_t slices;	   /* of the moving keys: 1, 16, or 0: by the number of agents   */
	uint32_t hold_max_ms;	   /* 0: by the number of agents                                 */
	uint32_t hold_park_ms;	   /* a write waits so long for HOLD to end                      */
	uint32_t dual_max_ms;	   /* a cache gives up after so long without progress            */
	uint64_t value_max_bytes;  /* Redis: larger values go in pieces                          */
	uint32_t keys_per_s;	   /* of each server that is scanned; 0: no limit                */
	uint32_t scrub_keys_per_s; /* the same, when old copies are deleted                      */
	uint64_t bytes_per_s;	   /* of values in all; 0: no limit                              */
	uint32_t latency_max_ms;   /* half the pace when a server takes longer; 0: no such limit */
	bool accept_worse;	   /* a store's new servers may keep its data less well          */
};

struct spec_pin {
	char *server; /* its name in the ring */
	enum pin pin;
};

/* The operator says: at this new address the server has its keys already, like a promoted replica.
 */
struct spec_data {
	char *server;  /* its name in the ring                      */
	char *address; /* as written, and the server's own: checked */
};

/* Where in the text something stood, for checks that come later. */
enum spec_place { SPEC_AT_SERVERS, SPEC_AT_FAILOVER, SPEC_AT_PROTOCOL, SPEC_PLACE_MAX };

struct spec {
	struct topology *topology;    /* of exactly one pool                                  */
	const struct pool_spec *pool; /* that one; no server of it is ejected                 */
	struct dns_source dns; /* if it is set, the text names no servers: see spec_set_servers() */
	char helm_release[HELM_RELEASE_SIZE]; /* whose values the text is from; "": none */
	enum pool_mode mode;
	bool mode_assumed;	       /* a Redis pool whose text has no `mode`              */
	bool has_default_transactions; /* a Redis cache whose text has no `transactions` */
	bool has_default_hold_park;
	bool has_default_storage_fall; /* a storage pool without replicas omits `health.fall` */
	bool allows_default_gutter;    /* a cache whose text does not say what a failure does */
	struct omitted_options omitted;
	enum transition_kind transition;
	uint32_t max_shrink_percent; /* 0..100                                                */
	uint32_t confirm_shrink_to;  /* servers that shall be left; 0: not confirmed          */
	uint64_t confirm_loss; /* epoch of the state that may lose keys by this change; 0: none */
	enum on_rejoin on_rejoin;
	struct spec_pin *pins; /* sorted by server                                            */
	uint32_t pin_count;
	struct spec_data *has_data; /* servers whose new box has their keys already            */
	uint32_t has_data_count;
	uint32_t lease_ms; /* 0: strict                                                       */
	struct moving_spec moving;
	struct health_spec health;
	struct ejection_spec ejection;

	char *label; /* of the text, for messages */
	struct {
		uint32_t line, column;
	} places[SPEC_PLACE_MAX];
};

/* Parse and check the spec of the new pool `pool_name`, YAML or JSON; `label` stands for the text
 * in messages. *out is set only when no issue is an error; free *issues_out either way. ERR_INVALID
 * otherwise. What needs the other pools is left to spec_check_failover. */
enum err spec_parse(const char *text, size_t n, const char *pool_name, const char *label,
		    struct spec **out, struct config_issues *issues_out);

/* As spec_parse(), for a pool that may be in force already. */
enum err spec_parse_as(struct slice text, enum omitted_mode omitted, const char *pool_name,
		       const char *label, struct spec **out, struct config_issues *issues_out);

/* Set the omitted options again, for a pool below routes. `uses` has bits of enum pool_use. A spec
 * that was just parsed has the defaults of a pool below no route. */
void spec_set_defaults(struct spec *s, unsigned uses);
/* A cache whose spec omits `transactions` keeps the value of the active pool, because its
 * applications may rely on that value. `active` is NULL for a new pool. */
void spec_keep_transactions(struct spec *s, const struct pool_spec *active);
/* Give the omitted options the values that they have in `ring`, and in `policy` unless that is
 * NULL. This does nothing if the spec makes another kind of pool. */
void spec_keep_values(struct spec *s, const struct pool_spec *ring, const struct spec *policy);

/* `in_force`: the pool's options in force; NULL for a new pool. */
enum omitted_mode spec_omitted_mode(const struct spec *in_force);

/* What a message asks before a Redis pool may become a cache. */
#define SPEC_MODE_QUESTION "Can all its data be reloaded from elsewhere?"

/* ERR_INVALID with *where_out when `wanted` loses more than max_shrink_percent of the servers, or
 * of the weight, that `current` has, and confirm_shrink_to is not the number of servers left. A
 * server is lost when its name is: an address may change. The seeds of a Redis Cluster do not
 * count. */
enum err spec_check_shrink(const struct spec *wanted, const struct pool_spec *current,
			   struct err_at *where_out);

/* ERR_INVALID with *where_out when the pool that the failover names is not among the `count` pools
 * (one called like the wanted one is skipped), speaks another protocol, is a Redis Cluster or
 * leads back; or when a pool names the wanted one, which is of another protocol or a Cluster. */
enum err spec_check_failover(const struct spec *wanted, const struct pool_spec *const *pools,
			     uint32_t count, struct err_at *where_out);

/* Give a spec with `dns` copies of these servers. As parsed, it has none. */
void spec_set_servers(struct spec *s, struct server_set servers);

/* How the server called `server` in the ring is pinned. */
enum pin spec_pin(const struct spec *s, const char *server);

/* Is this server, with this address, in has_data? */
bool spec_has_data(const struct spec *s, const struct server_spec *server);

/* All options with their values, as spec_parse() reads them: a new reference. A spec with `dns`
 * becomes one that lists the servers which it has now. A Redis Cluster lacks the options that it
 * cannot have. */
json_t *spec_to_json(const struct spec *s);
/* The same, to be parsed again: without the defaults that a stated value cannot stand for. */
json_t *spec_to_policy(const struct spec *s);

/* Frees and sets *s to NULL; NULL is a no-op. */
void spec_free(struct spec **s);

/* The word for a value in a spec; NULL: there is no such value. */
const char *pool_mode_name(unsigned mode);
const char *transition_name(unsigned transition);
const char *on_rejoin_name(unsigned on_rejoin);
const char *probe_kind_name(unsigned probe);

/* --- the options of a spec beside the pool's own, as tables for settings.h ----------------- */

extern const struct settings spec_settings;	     /* struct spec                    */
extern const struct settings spec_moving_settings;   /* struct spec, fields of moving  */
extern const struct settings spec_health_settings;   /* struct spec, fields of health  */
extern const struct settings spec_ejection_settings; /* struct spec, those of ejection */

#endif
