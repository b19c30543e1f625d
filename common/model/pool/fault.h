/* fault.h - a fault is a reason why valid requests fail. This module recognizes faults, and
 * describes them for operators. fault_report.h has their reports, and diagnosis.h adds the
 * advice on how to fix them.
 *
 * Threads:   any; the functions are pure.
 * Ownership: names are static.
 * Errors:    an unknown fault name, as a newer program may send, gets a generic description.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_FAULT_H
#define TWINRING_COMMON_MODEL_POOL_FAULT_H

#include "common/base/err.h"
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

#endif
