/* gutter_default.h - writes `gutter_ms` into the specs of new caches, and keeps it there.
 *
 * `gutter_ms` lets other servers stand in for a silent one. The option's own default has to stay 0,
 * because stored specs rely on it.
 *
 * Threads:   one; calls block.
 * Ownership: `text` is a spec, which is edited in place. All else is borrowed.
 * Errors:    printed on stderr; the exit status is returned. An invalid spec stays as it is.
 */
#ifndef TWINRING_AGENT_CTL_SPEC_GUTTER_DEFAULT_H
#define TWINRING_AGENT_CTL_SPEC_GUTTER_DEFAULT_H

#include <jansson.h>

#include "agent/ctl/ctl.h"
#include "agent/view/view.h"

/* True if the pool's options already say what happens while a server is silent, so that no default
 * is added. `options`: the pool as the operator wrote it; may be NULL. */
bool gutter_default_is_declined(const json_t *options);
/* Add `gutter_ms` to a new pool. If older programs in the fleet prevent that, print a note
 * instead. */
enum ctl_exit gutter_default_add(struct ctl *c, const char *pool, struct scratch *text);
/* Call it when `text` replaces the whole spec of the pool `now`. If `text` has no `gutter_ms`, it
 * gets the value of the old spec. */
enum ctl_exit gutter_default_keep(struct ctl *c, const struct pool_view *now, struct scratch *text);

/* Give a new Redis cache that has a gutter, but no `timeout_ms`, a longer timeout and
 * `gutter_on_hangup`. If older programs in the fleet prevent that, print a note instead. */
enum ctl_exit gutter_default_add_timeout(struct ctl *c, const char *pool, struct scratch *text);
/* Call it when `text` replaces the whole spec of the pool `now`. It carries over the two options of
 * gutter_default_add_timeout(), if the pool has them. */
enum ctl_exit gutter_default_keep_timeout(const struct pool_view *now, struct scratch *text);

/* True if `gutter_ms` has the value that `pool add` writes. An edit that is incompatible with a
 * gutter removes this value, so that scripts from before the option still work on a new cache. With
 * any other value, such an edit is refused. */
bool gutter_default_is_set(const struct pool_view *now);
/* Call it after an edit of the pool `now`. It removes the default `gutter_ms` if that makes `text`
 * invalid. */
enum ctl_exit gutter_default_yield(struct ctl *c, const struct pool_view *now,
				   struct scratch *text);

#endif
