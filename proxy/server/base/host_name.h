/* host_name.h - the addresses of a server's DNS name, shared by all threads.
 *
 * Workers never look a name up. A worker that needs a fresh answer sends the message MAIN_LOOKUP to
 * the main thread, and gets WORKER_LOOKED_UP when the answer has arrived. If a name has several
 * addresses, all workers use the first of the list. The struct is read only when a connection
 * opens, not for each request.
 *
 * Threads:   as the sections below say. A lock guards the state.
 * Ownership: reference counted; only the main thread changes the count. A snapshot holds one
 *            reference for each server.
 * Errors:    a name without an address has an empty list.
 */
#ifndef TWINRING_PROXY_SERVER_BASE_HOST_NAME_H
#define TWINRING_PROXY_SERVER_BASE_HOST_NAME_H

#include "common/net/resolver.h"

struct host_name;
struct mailbox;

/* A worker may start to connect with the result of a lookup that began at most this long ago. So
 * the attempts to reach a server that is down cause at most ten lookups a second. */
enum { HOST_NAME_RECENT_US = 100000 };

/* --- the main thread ----------------------------------------------------------------------- */

/* Returns a new name with one reference. Its MAIN_LOOKUP messages go to the mailbox `main`, and
 * carry `id`. */
struct host_name *host_name_new(struct mailbox *main, uint32_t id);
struct host_name *host_name_ref(struct host_name *name);
/* NULL is a no-op. */
void host_name_unref(struct host_name *name);
/* True if there is more than one reference. */
bool host_name_is_shared(const struct host_name *name);

/* Call it when MAIN_LOOKUP arrives. Returns a time (clock_now_us()). The workers need the result of
 * a lookup that began at that time or later. */
uint64_t host_name_take_request(struct host_name *name);
/* Store the result of a lookup. Returns true if a worker may be waiting for it. */
bool host_name_set(struct host_name *name, const struct resolver_answer *answer);

/* --- any thread ---------------------------------------------------------------------------- */

/* Copies the name's addresses to `list_out`. Returns the time (clock_now_us()) at which their
 * lookup began, or 0 if no lookup has finished yet. */
uint64_t host_name_read(struct host_name *name, struct address_list *list_out);

/* Ask for a lookup that begins no earlier than `since_us`, and no earlier than the last call of
 * host_name_on_loss(). Returns the time until which to wait for that lookup. Returns 0 if such a
 * lookup has already finished, or the wait is over.
 *
 * The wait counts from when the first worker asked for the lookup, and normally lasts
 * `short_wait_us`. If the server has failed and no connection has opened since, its address may
 * well have changed. The wait then lasts RESOLVER_PATIENCE_MS. But if DNS did not answer the last
 * lookup, the wait is always the short one. */
uint64_t host_name_request(struct host_name *name, uint64_t since_us, uint64_t short_wait_us);

/* Call it when a connection is lost, or has reached the wrong kind of server, such as a replica.
 * Asks for a lookup. */
void host_name_on_loss(struct host_name *name);
/* Call it when the server refuses connections, or times out. Asks for a lookup unless there is a
 * recent one. */
void host_name_on_failure(struct host_name *name);
/* Make all workers use this address, to which a connection has just opened. Returns false if the
 * name no longer has this address. */
bool host_name_on_connected(struct host_name *name, const struct net_addr *addr);

#endif
