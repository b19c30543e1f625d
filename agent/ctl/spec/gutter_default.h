/* gutter_default.h - writes `gutter_ms` into the specs of new caches, and keeps it there.
 *
 * The option's own default has to stay 0, because stored specs rely on it.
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

/* True if the author of a pool has said what happens while a server is silent. `options`: the pool
 * as it was written; may be NULL. */
bool gutter_default_is_declined(const json_t *options);
/* For a new pool. It prints a note if only older programs keep the pool from having a gutter. */
enum ctl_exit gutter_default_add(struct ctl *c, const char *pool, struct scratch *text);
/* For a whole new text of the pool `now`: without `gutter_ms`, it gets the value of the old spec.
 */
enum ctl_exit gutter_default_keep(struct ctl *c, const struct pool_view *now, struct scratch *text);

/* For a new pool that has its gutter: a Redis cache without `timeout_ms` gets a longer one, and
 * `gutter_on_hangup`. It prints a note if only older programs prevent that. */
enum ctl_exit gutter_default_add_timeout(struct ctl *c, const char *pool, struct scratch *text);
/* For a whole new text of the pool `now`: it keeps these two options, and never gains them. */
enum ctl_exit gutter_default_keep_timeout(const struct pool_view *now, struct scratch *text);

/* Commands that were written before the option must still work on a new cache. So the value that
 * `pool add` writes is removed by an edit that rules out a gutter. With any other value, such an
 * edit is refused. */
bool gutter_default_is_set(const struct pool_view *now);
/* For an edited text of the pool `now`: remove that value if the text is invalid with it. */
enum ctl_exit gutter_default_yield(struct ctl *c, const struct pool_view *now,
				   struct scratch *text);

#endif
