/* view.h - read a pool from the tree: its spec, its state with the ring, and its status.
 *
 * Threads:   one; calls block.
 * Ownership: a view owns what it points to until view_fini(). A zeroed view is empty.
 * Errors:    a part that is missing or invalid is part of the view. Only a store that does not
 *            answer, or that refuses the reader, is an error.
 */
#ifndef TWINRING_AGENT_VIEW_VIEW_H
#define TWINRING_AGENT_VIEW_VIEW_H

#include <jansson.h>

#include "agent/store/store.h"
#include "agent/store/store_client.h"
#include "common/model/pool/pool_state.h"
#include "common/model/pool/spec.h"
#include "common/model/status/fleet_status.h"

enum view_part {
	VIEW_SPEC = 1,
	VIEW_STATE = 2, /* and the ring that it names */
	VIEW_STATUS = 4,
	VIEW_WATCH = 8, /* also watch these nodes      */
};

struct pool_view {
	char *name;
	struct client_node spec_node, state_node, status_node;
	struct spec *spec;	     /* NULL: none, or invalid                          */
	struct config_issues issues; /* of the spec                                     */
	enum omitted_mode omitted;   /* for this spec and its edits; needs VIEW_SPEC */
	bool is_closed;		     /* the reader may not read one of its rings         */
	bool has_state;
	struct pool_state state; /* when has_state                                  */
	struct topology *ring;	 /* of the body that the state names, or NULL       */
	struct topology *next;	 /* of a transition's other ring, or NULL           */
	struct err_at problem;	 /* why there is no good state or no ring, or empty */
	json_t *status;		 /* as it is, an object, or NULL                    */
};

struct pool_views {
	struct pool_view *items; /* sorted by name */
	uint32_t count;
};

/* `parts`: of enum view_part. STORE_NO_NODE: there is no such pool; no part of it then. */
enum store_rc view_read(struct store_client *c, const char *pool, unsigned parts,
			struct pool_view *out);
void view_fini(struct pool_view *v);

/* Every pool of the tree, or only `pool` unless that is NULL; STORE_NO_NODE: there is no such pool.
 */
enum store_rc pools_read(struct store_client *c, const char *pool, unsigned parts,
			 struct pool_views *out);
void views_fini(struct pool_views *v);

/* The pool that is in force, or NULL. Borrowed from the view. */
const struct pool_spec *view_pool(const struct pool_view *v);
/* The pool after its transition; without a transition, the pool in force. NULL: neither is known.
 */
const struct pool_spec *view_goal(const struct pool_view *v);
/* The options in force, from the policy that `state` names. The caller frees them. NULL: there is
 * no policy, or it cannot be read. */
struct spec *view_read_policy(struct store_client *c, const char *pool,
			      const struct pool_state *state);
/* True if the spec has the text that was applied last, for which the coordinator does nothing. */
bool view_spec_is_in_force(const struct pool_view *v);
/* True if the spec is valid, and the coordinator has applied it. The options that it omits then
 * have their values in force. */
bool view_spec_is_applied(const struct pool_view *v);
/* True if the spec is valid, and has the option `dns`. */
bool view_has_dns(const struct pool_view *v);
/* Give `spec` what it inherits from view_goal(): an omitted `transactions`, and with `dns` the
 * servers. */
void view_complete_spec(const struct pool_view *v, struct spec *spec);
/* The ring of it with the ejections of the state, or without. ERR_UNKNOWN_NAME: there is none. */
enum view_ejected { VIEW_EJECTED, VIEW_WHOLE };
enum err view_ring(const struct pool_view *v, enum view_ejected how, struct ring **ring_out);

/* True if `init` has not run in this ZooKeeper tree. A directory needs none. */
bool view_lacks_init(struct store_client *c);

/* "pools/NAME/PART", or "pools/NAME" when `part` is NULL. */
void view_path(const char *pool, const char *part, char path_out[STORE_PATH_MAX]);

/* The node as a JSON object, which the arena holds. It is empty if the node cannot be read. */
json_t *view_read_object(struct store_client *c, struct arena *a, const char *path);

/* --- agents with their proxies, nannies, the coordinator ----------------------------------- */

/* `wanted`: the version that proxies should have; their lag is how far below it they are. */
enum store_rc hosts_read(struct store_client *c, struct arena *a, int64_t wanted,
			 struct host_statuses *out);
enum store_rc nannies_read(struct store_client *c, struct arena *a, struct nanny_statuses *out);

/* Its name as JSON, or null: a new reference. */
enum store_rc coordinator_read(struct store_client *c, json_t **out);

/* The latest decisions, at most so many, the newest first: [{"time", "agent", "pool", "server",
 * "what", "why"}], a new reference. */
enum store_rc decisions_read(struct store_client *c, uint32_t most, json_t **out);

#endif
