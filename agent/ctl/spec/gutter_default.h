/* gutter_default.h - writes `gutter_ms` into the specs of new caches, and keeps the option when
 * such a spec is replaced.
 *
 * `gutter_ms` turns on the gutter: while a server is unavailable, the other servers of its pool
 * stand in for it. The gutter cannot be on by default, because an upgrade would then change how
 * existing pools behave. New caches should have a gutter, so `pool add` writes the value
 * GUTTER_NEW_POOL_MS into their specs. This module calls that value the "default gutter".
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

/* True if the pool's options already say what happens while a server is unavailable. Such a pool
 * gets no default gutter. `options` is the spec as the operator wrote it, and may be NULL. */
bool gutter_default_is_declined(const json_t *options);
/* Add `gutter_ms` to the spec of a new pool. If the fleet has programs that are too old for the
 * option, print a note instead. */
enum ctl_exit gutter_default_add(struct ctl *c, const char *pool, struct scratch *text);
/* Call this when `text` replaces the whole spec of the pool `now`. If `text` has no `gutter_ms`,
 * the old spec's value is copied to it. */
enum ctl_exit gutter_default_keep(struct ctl *c, const struct pool_view *now, struct scratch *text);

/* If a new Redis cache has a gutter but no `timeout_ms`, turn on `gutter_on_hangup` and set a long
 * `timeout_ms`. If the fleet has programs that are too old for that, print a note instead. */
enum ctl_exit gutter_default_add_timeout(struct ctl *c, const char *pool, struct scratch *text);
/* Call this when `text` replaces the whole spec of the pool `now`. If the old spec has the two
 * options that gutter_default_add_timeout() adds, they are copied to `text`. */
enum ctl_exit gutter_default_keep_timeout(const struct pool_view *now, struct scratch *text);

/* True if the pool has the default gutter: its `gutter_ms` is GUTTER_NEW_POOL_MS. */
bool gutter_default_is_set(const struct pool_view *now);
/* Call this after an edit of the pool `now`. Some options cannot be combined with a gutter. If the
 * edited spec `text` is invalid only because it has the default gutter, this function removes
 * `gutter_ms`. Otherwise a script that creates a cache and then sets a conflicting option would
 * fail, because of a gutter that the operator never asked for. A `gutter_ms` other than the default
 * stays in the spec, so a conflicting edit is refused. */
enum ctl_exit gutter_default_yield(struct ctl *c, const struct pool_view *now,
				   struct scratch *text);

#endif
