#include "agent/ctl/spec/added_options.h"

#include "agent/ctl/spec/edit.h"
#include "agent/ctl/spec/gutter_default.h"
#include "common/model/pool/replication.h"

/* Takes ownership of `value`. */
static enum ctl_exit set_unless_set(const char *pool, const char *key, json_t *value,
				    struct scratch *text)
{
	json_t *doc = edit_document(scratch_slice(text));
	enum ctl_exit e = CTL_OK;
	if (json_is_object(doc) && json_object_get(doc, key) == NULL) {
		struct scratch edited = { 0 };
		const struct edit set = {
			.op = EDIT_SET, .path = { { .key = key } }, .depth = 1, .value = value
		};
		e = spec_edit_text(scratch_slice(text), pool, &set, 1, &edited);
		scratch_fini(text);
		*text = edited;
	}
	json_decref(doc);
	json_decref(value);
	return e;
}

/* An operator may apply the pool's original spec file again. That file does not have the timeout
 * that twinringctl added, so without this function the timeout would be lost. */
enum ctl_exit added_options_keep_timeout(const struct pool_view *now, struct scratch *text)
{
	const struct pool_spec *p = now->spec != NULL ? now->spec->pool : NULL;
	if (p == NULL || p->timeout_ms == 0) return CTL_OK;
	/* Keep only a timeout that twinringctl has added. That is pool_stall_timeout_ms() or,
	 * before release 0.5.0, the shorter pool_failover_timeout_ms(). */
	if (p->timeout_ms != pool_stall_timeout_ms(p) &&
	    p->timeout_ms != pool_failover_timeout_ms(p))
		return CTL_OK;
	return set_unless_set(now->name, "timeout_ms", json_integer(p->timeout_ms), text);
}

/* memcached pools get `on_error: miss`, because some clients mark the whole proxy as dead after one
 * error reply to a get. Redis pools with replicas get a timeout that outlasts a failover. */
static enum ctl_exit add_better_defaults(const struct pool_spec *p, const char *pool,
					 struct scratch *text)
{
	const uint32_t timeout_ms = pool_stall_timeout_ms(p);
	if (p->protocol == PROTOCOL_MEMCACHED)
		return set_unless_set(pool, "on_error", json_string("miss"), text);
	if (timeout_ms == 0) return CTL_OK;
	return set_unless_set(pool, "timeout_ms", json_integer(timeout_ms), text);
}

enum ctl_exit added_options_write(struct ctl *c, const struct pool_view *now,
				  const struct pool_spec *p, struct scratch *text)
{
	enum ctl_exit e = pool_is_replicated(p) ? added_options_keep_timeout(now, text) : CTL_OK;
	if (e == CTL_OK) e = add_better_defaults(p, now->name, text);
	if (e != CTL_OK) return e;
	/* If the pool already has the default gutter, copy `gutter_ms` from the old spec.
	 * Calling gutter_default_add() instead could lose the gutter, because that function adds
	 * nothing while any host runs an older release. */
	json_t *doc = edit_document(scratch_slice(text));
	const bool keeps = gutter_default_is_set(now) && !gutter_default_is_declined(doc);
	json_decref(doc);
	e = keeps ? gutter_default_keep(c, now, text) : gutter_default_add(c, now->name, text);
	if (e != CTL_OK) return e;
	return now->spec_node.rc == STORE_OK ? gutter_default_keep_timeout(now, text)
					     : gutter_default_add_timeout(c, now->name, text);
}
