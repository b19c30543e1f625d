/* listener.h - listening sockets: accept, enforce limits, hand each client to a worker.
 *
 * A listener of the configuration may have several addresses. Here each address is a struct
 * listener of its own, so that a reload can add, remove or move one address while the others keep
 * their clients. Limits count the clients of all addresses together.
 *
 * Threads: main only. Cache connections are few and live long, so the worker with the fewest gets
 * the next one; SO_REUSEPORT would spread them unevenly.
 */
#ifndef TWINRING_PROXY_PROCESS_LISTENER_H
#define TWINRING_PROXY_PROCESS_LISTENER_H

#include "common/model/config.h"
#include "common/model/pool/fault.h"
#include "common/net/io.h"
#include "proxy/worker/worker.h"

struct moved_client;
struct sentinel_service;

struct listener {
	struct listener_spec spec;	   /* a copy, with all addresses            */
	const struct listen_spec *address; /* which of spec.listen this socket has  */
	uint16_t number;		   /* its place in every snapshot's entries */
	bool started;			   /* it accepts clients */
	int fd;
	struct tls_context *tls;	   /* of its clients; NULL: none */
	struct sentinel_service *sentinel; /* it serves the clients; NULL: workers do */
	struct io_watch watch;
	struct listeners *set;
};

struct listeners {
	struct io_loop *loop;
	struct listener *by_number[LISTENERS_MAX];
	const struct listener_spec *specs[LISTENERS_MAX]; /* of the same, for snapshot_input */
	uint32_t count;					  /* highest number in use + 1       */
	struct io_timer resume; /* out of descriptors: no accepting until it fires */
	struct worker_shared *shared;
	struct worker **workers;
	uint32_t worker_count;
	uint32_t
	    clients_max; /* of all listeners; the other descriptors are for servers and files */
	void (*on_refused)(void *ctx, uint16_t number); /* a client, over a limit; or NULL */
	/* A limit keeps a client out, who is refused or stays in the backlog; or NULL. */
	void (*on_full)(void *ctx, uint16_t number, enum fault limit);
	void *ctx;
	/* For listeners with `sentinel`. */
	struct topology *const *topology; /* where the proxy keeps its current pools */
	const json_t *memory; /* a list with the old process's listeners_memory(); or NULL */
};

void listeners_init(struct listeners *l, struct io_loop *loop, struct worker_shared *shared,
		    struct worker **workers, uint32_t worker_count);
void listeners_fini(struct listeners *l);

/* Listen where `c` says. A socket that is there already stays open, but may lead elsewhere. Fails
 * before anything has changed. Those no longer wanted stay until listeners_prune(). */
enum err listeners_open(struct listeners *l, const struct config *c, struct err_at *where_out);
void listeners_prune(struct listeners *l, const struct config *c);

/* So many descriptors are needed for other things than clients. */
void listeners_reserve(struct listeners *l, uint32_t fds);

/* The first of its listener's addresses: who reports something about the whole listener looks at
 * this one only. */
bool listener_is_first(const struct listener *l);

/* A new object: each address as configured, and the real one, which differs for port 0. */
json_t *listeners_to_json(const struct listeners *l);

/* Tell the listeners with `sentinel` that the pools have changed. */
void listeners_check_pools(struct listeners *l);
/* A new list of what the listeners with `sentinel` have chosen, for the next process. Each item has
 * the key "sentinel_at". */
json_t *listeners_memory(const struct listeners *l);

/* Begin to accept, once the workers have a snapshot. */
void listeners_start(struct listeners *l);
/* The same for one of them. */
void listener_start(struct listener *l);
/* Close all: no more clients. */
void listeners_close(struct listeners *l);
/* The same, but another process accepts on these sockets from now on. */
void listeners_leave(struct listeners *l);
/* A client of another process goes on here; `address`: the one that it connected to, as configured.
 * Takes it. */
void listeners_take(struct listeners *l, const char *address, struct moved_client *m);

#endif
