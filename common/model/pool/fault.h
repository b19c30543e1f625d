/* fault.h - a fault is a reason why valid requests fail. This module recognizes faults, and
 * describes them for operators. diagnosis.h adds the advice on how to fix them.
 *
 * Proxies report a fault as {"error": NAME, "since": MS, "server", "address", "primary"}. NAME
 * comes from fault_name(). A fault of the proxy itself has no "server" and no "address". If the
 * server has replicas, "primary" is the address of its primary, as the proxy sees it. Otherwise the
 * report has no "primary".
 *
 * Threads:   any; the functions are pure.
 * Ownership: names are static. Returned texts are new references.
 * Errors:    an unknown fault name, as a newer program may send, gets a generic description.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_FAULT_H
#define TWINRING_COMMON_MODEL_POOL_FAULT_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/scratch.h"
#include "common/base/slice.h"

enum fault {
	FAULT_NONE, /* no error, or the client's own mistake */
	/* Refusals: the server answers with an error. */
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

/* True if the fault blocks writes, but may leave reads working. */
static inline bool fault_stops_only_writes(enum fault f)
{
	return f != FAULT_NONE && f <= FAULT_NOREPLICAS;
}

static inline bool fault_is_proxys(enum fault f)
{
	return f >= FAULT_OLD_TOPOLOGY;
}

/* Returns the fault that an error reply indicates. The reply may come from a server or from the
 * proxy itself. The reply to a transaction may have several lines. */
enum fault fault_of_reply(struct slice reply);
/* As fault_of_reply(), for a reply that is known to come from a server. This also recognizes errors
 * such as -CROSSSLOT. fault_of_reply() ignores such errors, because the proxy produces them too. */
enum fault fault_of_server_reply(struct slice reply);
/* The fault behind an error of the proxy. */
enum fault fault_of_error(enum err e);
/* Find a server's error in `text`. The error may be at the start, or follow a colon, as in "PING:
 * -LOADING Redis is loading". Returns the fault that the error shows. */
enum fault fault_quoted_in(const char *text);
/* As fault_quoted_in(), for the result of a health check. `why` is the reason that a nanny (an
 * agent that probes servers) gives when it votes to eject a server. If `why` shows that the pool is
 * configured with the wrong protocol, this function recognizes that too. */
enum fault fault_of_probe(const char *why);

/* The fault's name in reports. A server's refusal has Redis's error prefix as its name, such as
 * "READONLY". Other names are in lower case. */
const char *fault_name(enum fault f);
/* FAULT_NONE: no fault has this name. */
enum fault fault_by_name(const char *name);

/* Returns what is wrong, as text to print after a server's name: "answers -BUSY: ...". For a fault
 * of the proxy, the text is a whole sentence. */
const char *fault_description(enum fault f);

/* Describe the fault `report` in a sentence such as "s1 does not answer, since 12:00:00". The
 * sentence includes the report's "detail", if any. If the fault is at the address to which the
 * server is moving ("is_new_address"), the sentence names that address. It also names the primary
 * or the slow replicas, if diagnosis_add() has added them. */
json_t *fault_sentence(const json_t *report);
/* Append ", since 12:00:00", with the date unless it is today. Appends nothing for 0. */
void fault_put_since(json_int_t since_ms, struct scratch *out);

/* A rack is a pool that holds one replica of all keys. This function returns a list of sentences
 * about the data that a rack is missing. The list is empty if the rack is complete. The sentences
 * come from these optional gauges in the pool's report: "lacking_keys", "uncompared_servers",
 * "differing_keys" and "flagged_servers". The last two gauges mean that an operator must repair the
 * rack. If either of the two is set, the report also has "repair", a text that suggests the command
 * to run. */
json_t *fault_rack_sentences(const json_t *report);
/* As fault_rack_sentences(), but returns only the sentence that asks for a repair. Returns NULL if
 * no repair is needed. */
json_t *fault_differs_sentence(const json_t *report);
/* Merge the rack gauges of `report` into `sum`, keeping the greater value of each. Gauges that are
 * zero are left out. Copy "repair" if `sum` has none. */
void fault_rack_add(json_t *sum, const json_t *report);

/* A sentence about a drop in the hit rate, from the member "hit_collapse" of a pool's report:
 * {"since", "usual_percent", "percent"}. NULL: the report has no such member. */
json_t *fault_hits_sentence(const json_t *report);
/* The same for the member "slow_confirmation": {"server", "why", "since"}. */
json_t *fault_slow_path_sentence(const json_t *report);
/* Copy each of these two members from `report` to `sum`, unless `sum` has it already. If `host` is
 * not NULL, add it to the list "hosts" of that member. */
void fault_warnings_add(json_t *sum, const json_t *report, const char *host);

#endif
