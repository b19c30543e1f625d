/* sentinel_spec.h - the option `sentinel` of a listener, which makes it answer as Redis Sentinel.
 *
 * Threads:   any; a spec is constant once read.
 * Ownership: a spec owns its texts and lists. Free it with sentinel_spec_free().
 * Errors:    every problem is reported with its line and column.
 */
#ifndef TWINRING_COMMON_MODEL_SENTINEL_SPEC_H
#define TWINRING_COMMON_MODEL_SENTINEL_SPEC_H

#include "common/model/pool/credentials.h"
#include "common/model/pool/replica_list.h"
#include "common/model/pool/tls_spec.h"

struct master_spec {
	char *name;
	char *pool;
	struct replica_list announce; /* in the order of preference; never empty */
	struct replica_list replicas; /* read-only listeners */
};

struct sentinel_spec {
	struct master_spec *masters;
	uint32_t master_count;
	struct replica_list peers; /* may include this listener */
	char *user, *password, *password_file, *password_env;
	struct tls_spec ping_tls;
	uint32_t down_after_ms;
	uint32_t return_after_ms;
};

/* `has_tls`: the listener has `tls`. The result is incomplete if an error was reported. */
struct sentinel_spec *sentinel_spec_read(const struct node *n, bool has_tls, struct report *r);
struct sentinel_spec *sentinel_spec_copy(const struct sentinel_spec *from);
bool sentinel_spec_equal(const struct sentinel_spec *a, const struct sentinel_spec *b);
/* Sets *s to NULL; does nothing for NULL. */
void sentinel_spec_free(struct sentinel_spec **s);

/* How many addresses the listener sends PING to. */
uint32_t sentinel_spec_address_count(const struct sentinel_spec *s);

/* For a `struct sentinel_spec *`. Its `set` does nothing: call sentinel_spec_read(). */
extern const struct setting_ops sentinel_spec_ops;

extern const struct settings listener_sentinel_settings, master_settings;
extern const struct settings listener_auth_settings, ping_tls_settings;

#endif
