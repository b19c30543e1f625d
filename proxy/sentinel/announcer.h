/* announcer.h - chooses the address that a Sentinel listener names for each master.
 *
 * - If the current address is down, the first one that answers takes its place. If none answers,
 *   the current one stays.
 * - An earlier address comes back when it has answered for `return_after_ms`.
 *
 * Listeners with the same list therefore agree without talking to each other. Only a listener that
 * starts has missed the past, so it asks its peers once.
 *
 * Threads:   main only.
 * Ownership: the announcer has its own copy of the spec. Other modules only read its fields.
 * Errors:    addresses that are down, and switches, go to the log.
 */
#ifndef TWINRING_PROXY_SENTINEL_ANNOUNCER_H
#define TWINRING_PROXY_SENTINEL_ANNOUNCER_H

#include "proxy/sentinel/ping.h"

enum { SENTINEL_ID_CHARS = 40 };

struct announced_master {
	const struct master_spec *spec;
	struct announcer *announcer;
	struct address_ping *candidates; /* one for each of spec->announce */
	struct address_ping *replicas;	 /* one for each of spec->replicas */
	const struct address_ping *current;
	struct endpoint previous; /* before the last switch; `host` is NULL if there was none */
	uint64_t switch_count;
	uint64_t switched_us; /* clock_now_us() of the last switch, or else of the start */
};

struct sentinel_peer {
	struct address_ping ping;	/* must be first */
	char id[SENTINEL_ID_CHARS + 1]; /* "": not known yet */
	uint32_t answer_count;		/* of the questions about masters on this connection */
};

typedef void sentinel_event_fn(void *ctx, const char *channel, struct slice message);

struct announcer_env {
	struct io_loop *loop;
	struct topology *const *topology; /* where the proxy keeps its current pools */
	sentinel_event_fn *on_event;
	void *ctx;
};

struct announcer {
	struct announcer_env env;
	struct sentinel_spec *spec;
	char *password; /* of the listener; NULL: none */
	char id[SENTINEL_ID_CHARS + 1];
	struct announced_master *masters; /* one for each of spec->masters */
	struct sentinel_peer *peers;	  /* one for each of spec->peers */
	uint32_t asking_ticks;		  /* for so many more ticks, the peers' answers count */
	struct io_timer tick;
};

/* `memory` is the announcer_memory() of the announcer that this one replaces, or NULL. */
struct announcer *announcer_new(const struct announcer_env *env, const struct sentinel_spec *spec,
				const json_t *memory);
/* Sets *a to NULL; does nothing for NULL. */
void announcer_free(struct announcer **a);
/* The id and the current addresses, as a new object. */
json_t *announcer_memory(const struct announcer *a);
/* Takes `password`. */
void announcer_set_password(struct announcer *a, char *password);

/* Call `fn` with the events of each master's last switch, for a subscriber that may have missed
 * them. */
void announcer_repeat_switches(const struct announcer *a, sentinel_event_fn *fn, void *ctx);

/* NULL: no master has this name. */
const struct announced_master *announcer_find(const struct announcer *a, struct slice name);
/* NULL: this proxy does not have the master's pool. */
const struct pool_spec *announcer_pool_of(const struct announced_master *m);
/* False if the peer is this listener. */
bool announcer_is_other(const struct announcer *a, const struct sentinel_peer *peer);
uint32_t announcer_count_others(const struct announcer *a);

#endif
