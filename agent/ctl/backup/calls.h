/* calls.h - blocking commands on the links of ../repair/link.h, and links to a pool's instances.
 *
 * Threads:   one; calls block.
 * Ownership: replies are in the arena. A link belongs to its set.
 * Errors:    a failure fails the set. Later calls then do nothing, and return an empty reply.
 */
#ifndef TWINRING_AGENT_CTL_BACKUP_CALLS_H
#define TWINRING_AGENT_CTL_BACKUP_CALLS_H

#include "agent/ctl/ctl.h"
#include "agent/ctl/repair/link.h"

struct calls {
	struct links links;
	struct arena arena;
};

void calls_init(struct calls *c);
/* Prints the set's failure, if there is one, and then returns `failure`. Otherwise CTL_OK. */
enum ctl_exit calls_fini(struct calls *c, const char *subject, enum ctl_exit failure);

static inline bool calls_failed(const struct calls *c)
{
	return links_failed(&c->links);
}

/* A link to the instance at "HOST:PORT" of this server; with NULL, to the server's own address. */
struct store_link *calls_open(struct calls *c, const struct pool_spec *pool,
			      const struct server_spec *server, const char *address);
/* A link to the primary, which must say that it is one. `shard` is NULL without replicas. */
struct store_link *calls_open_primary(struct calls *c, const struct pool_spec *pool,
				      const struct server_spec *server,
				      const struct shard_status *shard);

/* Returns the whole reply, which may be an error. */
struct slice try_words(struct store_link *l, const struct slice *words, size_t count);
/* The same, but an error reply fails the set. */
struct slice call_words(struct store_link *l, const struct slice *words, size_t count);
#define try_command(l, ...)  try_words(l, RESP_WORDS(__VA_ARGS__))
#define call_command(l, ...) call_words(l, RESP_WORDS(__VA_ARGS__))

void call_select(struct store_link *l, uint64_t database);
/* The text of INFO with its default sections. */
struct slice call_info(struct store_link *l);
/* The names in a reply to MODULE LIST. None if the server refuses that command. */
struct texts call_modules(struct store_link *l);

/* A printable copy. */
const char *printable_text(struct arena *a, struct slice bytes);

#endif
