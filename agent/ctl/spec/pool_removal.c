#include "agent/ctl/spec/pool_removal.h"

#include "agent/ctl/spec/spec_change.h"
#include "common/base/memory.h"

enum { REMOVE_ROUNDS = 10 };

/* The tombstone, and then the state that it tells of. The state may go on until the coordinator
 * sees that the spec is gone, and agents ignore a tombstone that is older than what they have in
 * force. `v`: without a spec from now on. */
static enum ctl_exit remove_state(struct ctl *c, struct pool_view *v, bool lose)
{
	char path[STORE_PATH_MAX];
	enum store_rc rc = STORE_BAD_VERSION;
	view_path(v->name, "state", path);
	for (int round = 0; round < REMOVE_ROUNDS && rc == STORE_BAD_VERSION; round++) {
		struct pool_view last;
		rc = view_read(c->client, v->name, VIEW_STATE, &last);
		last.spec = v->spec;
		v->spec = NULL;
		view_fini(v);
		*v = last;
		if (rc != STORE_OK && rc != STORE_NO_NODE) break;
		if (v->has_state && v->state.transition != NULL && !lose) {
			ctl_say("%s: its keys have just begun to move to other servers", v->name);
			if (round > 0) tombstone_take_back(c, v->name);
			return CTL_CONFLICT;
		}
		enum ctl_exit e = tombstone_put(c, v);
		if (e != CTL_OK) return e;
		if (v->state_node.rc == STORE_NO_NODE) return CTL_OK;
		rc = client_delete(c->client, path, v->state_node.stat.version);
	}
	return rc == STORE_NO_NODE ? CTL_OK : ctl_exit_of(rc, path);
}

/* Spec, tombstone, the rest: stopped in between, nothing is lost, and the next run goes on. */
enum ctl_exit pool_removal_run(struct ctl *c, struct pool_view *v, bool lose)
{
	char path[STORE_PATH_MAX];
	enum store_rc rc = STORE_OK;
	view_path(v->name, "spec", path);
	if (v->spec_node.rc == STORE_OK)
		rc = client_delete(c->client, path, v->spec_node.stat.version);
	if (rc != STORE_OK && rc != STORE_NO_NODE) return ctl_exit_of(rc, path);
	char *spec = xstrndup(v->spec_node.data ? v->spec_node.data : "", v->spec_node.n);
	enum ctl_exit e = remove_state(c, v, lose);
	if (e == CTL_CONFLICT && spec[0] != '\0')
		client_create(c->client, path, slice_of(spec), STORE_PARENTS);
	free(spec);
	if (e != CTL_OK) return e;
	view_path(v->name, NULL, path);
	rc = client_delete_tree(c->client, path);
	if (rc != STORE_OK) return ctl_exit_of(rc, path);
	operator_log(c, v->name, "pool removed", "");
	return CTL_OK;
}
