/* fault.h - the reasons why requests fail although clients have done nothing wrong, and the words
 * that operators read about them. diagnosis.h adds the advice on how to fix them.
 *
 * Proxies report a fault as {"error": NAME, "since": MS, "server", "address", "primary"}. NAME is
 * that of fault_name(). A fault of the proxy itself has no server and no address. Only a server
 * with replicas has "primary".
 *
 * Threads:   any; the functions are pure.
 * Ownership: names are static. Returned texts are new references.
 * Errors:    a name from a newer program gets a generic description.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_FAULT_H
#define TWINRING_COMMON_MODEL_POOL_FAULT_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/scratch.h"
#include "common/base/slice.h"

enum fault {
	FAULT_NONE, /* no error, or the client's own mistake */
	/* The server answers, and refuses. */
	FAULT_READONLY,
	FAULT_OOM,
	FAULT_MISCONF,
	FAULT_NOPERM,
	FAULT_NOREPLICAS,
	FAULT_NOAUTH,
	FAULT_WRONGPASS,
	FAULT_LOADING,
	FAULT_MASTERDOWN,
	FAULT_BUSY,
	FAULT_CLUSTER,
	FAULT_DENIED,
	FAULT_MAXCLIENTS,
	FAULT_NO_DB,
	/* The server gives no answer that can be used. */
	FAULT_UNREACHABLE,
	FAULT_TIMEOUT,
	FAULT_OVERLOADED,
	FAULT_TLS,
	FAULT_PROTOCOL,
	FAULT_IS_REDIS,
	FAULT_UNCONFIRMED,
	FAULT_UNKNOWN_COMMAND,
	FAULT_SERVER_ERROR,
	/* The proxy fails the request itself. */
	FAULT_OLD_TOPOLOGY,
	FAULT_MOVING,
	FAULT_PROXY_MEMORY,
	/* The proxy refuses the request, because of an option or a limit. */
	FAULT_SPREAD_TRANSACTION,
	FAULT_SPREAD_KEYS,
	FAULT_OTHER_TAGS,
	FAULT_NO_FLUSH,
	FAULT_NO_SCRIPTS,
	FAULT_NO_KEYLESS,
	FAULT_NO_CONFIG,
	FAULT_NO_DATABASE,
	FAULT_VALUE_MAX,
	FAULT_REQUEST_MAX,
	FAULT_REPLY_MAX,
	FAULT_WATCH_MAX,
	/* The proxy turns new clients away. */
	FAULT_CLIENT_LIMIT,
	FAULT_FILE_LIMIT,
	FAULT_MAX
};

#define FAULT_FIRST_RULE FAULT_SPREAD_TRANSACTION

static inline bool fault_is_refusal(enum fault f)
{
	return f != FAULT_NONE && f < FAULT_UNREACHABLE;
}

/* True if reads still work, or may work. */
static inline bool fault_stops_only_writes(enum fault f)
{
	return f != FAULT_NONE && f <= FAULT_NOREPLICAS;
}

static inline bool fault_is_proxys(enum fault f)
{
	return f >= FAULT_OLD_TOPOLOGY;
}

/* The fault that a server's error reply shows. The reply to a transaction may have several lines.
 */
enum fault fault_of_reply(struct slice reply);
/* The same for a reply that is known to come from a server, not from the proxy. Some errors count
 * as faults only in that case. */
enum fault fault_of_server_reply(struct slice reply);
/* The fault behind an error of the proxy. */
enum fault fault_of_error(enum err e);
/* The server's refusal that `text` begins with or quotes, as in "PING: -LOADING Redis is
 * loading". */
enum fault fault_quoted_in(const char *text);
/* The same for the reason that a nanny (an agent that probes servers) gives for a vote or an
 * ejection. Such a reason may also show that the pool has the wrong protocol. */
enum fault fault_of_probe(const char *why);

/* A refusal is named by Redis' error prefix, such as "READONLY". Other names are in lower case. */
const char *fault_name(enum fault f);
/* FAULT_NONE: no fault has this name. */
enum fault fault_by_name(const char *name);

/* What is wrong, worded to follow a server's name: "answers -BUSY: ...". For a fault of the proxy
 * it is a whole sentence. */
const char *fault_description(enum fault f);

/* A sentence such as "s1 does not answer, since 12:00:00". It includes the report's "detail", if
 * any, and the address if "is_new_address" is set. It also names the instances that diagnosis_add()
 * has added. */
json_t *fault_sentence(const json_t *report);
/* Append ", since 12:00:00", with the date unless it is today. Appends nothing for 0. */
void fault_put_since(json_int_t since_ms, struct scratch *out);

/* A list of sentences about what a rack is missing; empty if the rack is complete. They come from
 * these optional gauges in the report of the rack's pool: "lacking_keys", "uncompared_servers",
 * "differing_keys" and "flagged_servers". With one of the last two, the report also has "repair":
 * advice with a command. */
json_t *fault_rack_sentences(const json_t *report);
/* Only the sentence about what needs a repair. NULL: nothing does. */
json_t *fault_differs_sentence(const json_t *report);
/* Set each of these gauges in `sum` to the greater of its own value and that in `report`. Copy
 * "repair" if `sum` has none. Gauges that are zero are left out. */
void fault_rack_add(json_t *sum, const json_t *report);

/* A sentence about a drop in the hit rate, from the member "hit_collapse" of a pool's report:
 * {"since", "usual_percent", "percent"}. NULL: the report has no such member. */
json_t *fault_hits_sentence(const json_t *report);
/* Copy "hit_collapse" from `report` to `sum`, unless `sum` has it already. `host`, if not NULL, is
 * added to its "hosts". */
void fault_hits_add(json_t *sum, const json_t *report, const char *host);

#endif
