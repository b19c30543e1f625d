/* fault_report.h - what a proxy or a host reports about the faults of one pool, how such reports
 * are added up, and their sentences. fault.h has the kinds of fault.
 *
 * Threads:   any; the functions are pure, apart from today's date.
 * Ownership: texts and arrays are in the arena, or live as long.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_FAULT_REPORT_H
#define TWINRING_COMMON_MODEL_POOL_FAULT_REPORT_H

#include "common/model/document/schema.h"
#include "common/model/pool/fault.h"

struct pool_fault {
	const char *server, *address; /* both are empty for a fault of the proxy itself */
	const char *primary;	      /* of a server with replicas, as the proxy sees it */
	const char *error;	      /* fault_name() */
	int64_t since_ms;	      /* 0: not known */

	/* A status adds the rest. */
	bool is_new_address;	    /* a transition moves the server to `address` */
	bool is_silent;		    /* most nannies or most hosts find the server bad */
	const char *detail;	    /* their reason */
	const char *stays_because;  /* why a silent server is not ejected, if that is known */
	const char *seen_in_pod;    /* in Kubernetes: a pod whose proxy has the fault */
	const char *instance;	    /* of a server with replicas: the one that has the fault */
	struct texts slow_replicas; /* those that confirm writes too late */
	const char *help;
};

struct pool_faults {
	struct pool_fault *items;
	size_t count;
};

/* What a rack is missing. These are the pool's metrics of the same names. */
struct rack_gaps {
	int64_t lacking_keys, uncompared_servers;
	int64_t differing_keys, flagged_servers; /* an operator must repair the rack */
	const char *repair;			 /* the advice for that */
};

struct hit_collapse {
	int64_t since_ms, usual_percent, percent;
	struct texts hosts;
};

/* Writes to this server are confirmed by WAIT. */
struct slow_confirmation {
	const char *server, *why;
	int64_t since_ms;
	struct texts hosts;
};

/* What proxies report although no request fails. */
struct pool_symptoms {
	struct rack_gaps rack;
	struct hit_collapse *hit_collapse;
	struct slow_confirmation *slow_confirmation;
};

struct fault_report {
	int64_t failed_percent;
	struct pool_faults faults;
	struct pool_symptoms symptoms;
};

extern const struct schema pool_fault_schema, pool_symptoms_schema, fault_report_schema;

/* Adds what a proxy has reported of `fault`, and returns the entry. If the list already has the
 * same error for the same server, that entry gets the earlier start time instead. */
struct pool_fault *pool_faults_merge(struct arena *a, struct pool_faults *list,
				     const struct pool_fault *fault);
/* Returns the first fault of this server, or NULL. Faults at a new address do not count. */
struct pool_fault *pool_faults_find(struct pool_faults list, const char *server);
/* The greater figure counts, and the first warning. `host` is the reporter, or NULL. */
void pool_symptoms_add(struct arena *a, struct pool_symptoms *sum, const struct pool_symptoms *more,
		       const char *host);
/* Adds one proxy's report to those of the host's other proxies. The higher "failed_percent" counts.
 * `sum` gets at most `most` faults. */
void fault_report_add(struct arena *a, struct fault_report *sum, const struct fault_report *more,
		      size_t most);
/* The same for two documents {POOL: REPORT}. */
void fault_reports_add(json_t *sum, const json_t *reports, size_t most);

/* --- sentences ----------------------------------------------------------------------------- */

/* "12:00:00", with the date unless it is today. */
const char *moment_text(struct arena *a, int64_t ms);
/* ", since 12:00:00", or "" for 0. */
const char *since_text(struct arena *a, int64_t since_ms);

/* "s1 does not answer, since 12:00:00" */
const char *pool_fault_sentence(struct arena *a, const struct pool_fault *fault);
/* Asks for a repair. Returns NULL if none is needed. */
const char *rack_repair_sentence(struct arena *a, const struct rack_gaps *rack);
const char *hit_collapse_sentence(struct arena *a, const struct hit_collapse *collapse);

#endif
