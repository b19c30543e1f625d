/* departures.h - the clients that have closed or half-closed their connection while they had
 * requests in flight.
 *
 * TCP does not distinguish a client that has closed from one that has only shut down its sending
 * side, as `nc` does. The second kind still reads its replies. So the proxy guesses from how long
 * the client has waited. If a client closes after waiting at least GAVE_UP_AFTER_US for a reply, it
 * has probably timed out. We say that it has *given up*. A client that has waited less than that is
 * taken to be half-closed, and still gets its replies, but only for HALF_CLOSED_US. After that
 * timeout, this client also counts as having given up. The timeout starts at the close, and
 * restarts when the proxy resumes reading the client's input.
 *
 * A client that closes within AT_ONCE_US of sending has not timed out, and will not send its writes
 * again. It has left *at once*.
 *
 * In all functions, `client` is the client's id, which is request.lane.
 *
 * Threads:   the worker's own.
 * Ownership: a client's record is reference counted. The client holds a reference, and so does each
 *            request or other object that still needs the record after the client is freed.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_CORE_DEPARTURES_H
#define TWINRING_PROXY_CORE_DEPARTURES_H

#include "proxy/core/core.h"

enum { AT_ONCE_US = 10000, GAVE_UP_AFTER_US = 200000, HALF_CLOSED_US = 1000000 };

/* Creates the client's record, with one reference. `waited_us` is for how long the client has
 * waited for a reply. */
void departure_begin(struct core *core, uint32_t client, uint64_t waited_us);
/* The next four functions require that the client has a record. */
void departure_ref(struct core *core, uint32_t client);
void departure_unref(struct core *core, uint32_t client);
/* Call it when the proxy resumes reading the client's input. Restarts the timeout HALF_CLOSED_US,
 * unless the client has already given up. */
void departure_record_progress(struct core *core, uint32_t client);
/* Treat the client as having given up. Call it when the proxy drops one of the client's requests.
 * The client's later writes are then dropped too, because they must not run if an earlier request
 * was skipped. */
void departure_give_up(struct core *core, uint32_t client);

bool departure_is_listed(const struct core *core, uint32_t client);
/* False once departure_give_up() was called. */
bool departure_was_at_once(const struct core *core, uint32_t client);
bool departure_has_given_up(struct core *core, uint32_t client);
/* True if some client has left, and not at once. */
bool departures_have_waited(const struct core *core);

static inline bool departure_exists(const struct core *core, uint32_t client)
{
	return core->departures != NULL && departure_is_listed(core, client);
}

#endif
