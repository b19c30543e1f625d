/* store_client.h - requests to the tree that wait for their answer.
 *
 * Threads:   one; calls block.
 * Ownership: the caller closes the client and frees each result.
 * Errors:    returned as enum store_rc.
 */
#ifndef TWINRING_AGENT_STORE_STORE_CLIENT_H
#define TWINRING_AGENT_STORE_STORE_CLIENT_H

#include "agent/store/store.h"

/* Not for the agent's loop: each call waits for its answer. After one timeout every later call
 * returns STORE_AWAY at once. The caller frees results with client_node_fini() and
 * client_names_fini(). */

struct store_client;

struct client_node {
	enum store_rc rc;
	char *data; /* ends in NUL; NULL unless rc is STORE_OK */
	size_t n;
	struct store_stat stat;
};

struct client_names {
	char **names; /* sorted */
	uint32_t count;
};

/* Connect to "zk:..." or "file:...", `timeout_ms` at most, which then bounds each call as well.
 * ERR_INVALID: no such kind of source; ERR_TIMEOUT: not reached; others as the store says. */
enum err store_client_open(const char *source, const char *digest, uint32_t timeout_ms,
			   struct store_client **client_out, struct err_at *where_out);
/* NULL is a no-op. */
void store_client_close(struct store_client **c);
bool client_is_zookeeper(const struct store_client *c);
/* Has no call timed out yet? */
bool client_lives(const struct store_client *c);

/* Has the store answered any call with STORE_REFUSED? */
bool client_was_refused(const struct store_client *c);
/* As store_zk_share_open_tree(). */
void client_share_open_tree(struct store_client *c);

enum client_watch { CLIENT_ONCE, CLIENT_WATCH };

struct client_node client_get(struct store_client *c, const char *path, enum client_watch watch);
/* `count` of them at once. */
void client_get_many(struct store_client *c, char *const *paths, uint32_t count,
		     enum client_watch watch, struct client_node *nodes_out);
void client_node_fini(struct client_node *n);
enum store_rc client_list(struct store_client *c, const char *path, enum client_watch watch,
			  struct client_names *out);
void client_names_fini(struct client_names *n);

/* stat_out may be NULL. */
enum store_rc client_put(struct store_client *c, const char *path, struct slice data,
			 int32_t version, struct store_stat *stat_out);
enum store_rc client_create(struct store_client *c, const char *path, struct slice data,
			    uint32_t flags);
enum store_rc client_delete(struct store_client *c, const char *path, int32_t version);
/* Delete the node and all below it. STORE_OK also when there is none. */
enum store_rc client_delete_tree(struct store_client *c, const char *path);
/* Later reads see everything that was written before this call. */
enum store_rc client_sync(struct store_client *c);

/* As store_get_access(), for `count` paths at once: each node has only `rc` and `stat`. */
void client_access_many(struct store_client *c, char *const *paths, uint32_t count,
			struct client_node *nodes_out);
/* As store_restrict() and store_list_any(). */
enum store_rc client_restrict(struct store_client *c, const char *path);
enum store_rc client_list_any(struct store_client *c, const char *path, struct client_names *out);

/* Wait until a watched node may have changed, for `most_ms` (0: as long as it takes), or until
 * *stop is not 0. False: *stop. */
bool client_wait_change(struct store_client *c, uint32_t most_ms, const volatile int *stop);

#endif
