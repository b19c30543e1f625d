/* fan_keys.h - lists the keys of a request that is sent to several racks. A fan (../fan.h) is the
 * state of such a request. The fan keeps the request's bytes, so the keys can be listed even after
 * the client has got its reply.
 *
 * Threads:   the worker's own.
 * Ownership: the keys point into the fan. Call fan_keys_fini() after the last use.
 * Errors:    if the request cannot be parsed again, only its first key is listed.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_FAN_KEYS_H
#define TWINRING_PROXY_ROUTES_HEAL_FAN_KEYS_H

#include "proxy/routes/fan.h"
#include "proxy/routes/multi.h"

struct fan_keys {
	struct parser parser;
	struct command cmd;
	struct slice only;
	uint32_t count;
};

static inline void fan_keys_init(struct fan_keys *keys, const struct fan *f)
{
	keys->only = f->key;
	keys->count = 1;
	if (f->key_count < 2) return;
	struct snapshot_view view = { .core = f->core };
	const struct request like = { .info = f->info, .pool = f->by->base.pool, .view = &view };
	if (multi_read_again(&like, f->head, &keys->parser, &keys->cmd) && keys->cmd.key_count > 1)
		keys->count = keys->cmd.key_count;
	else parser_fini(&keys->parser);
}

static inline struct slice fan_keys_at(const struct fan_keys *keys, uint32_t i)
{
	return keys->count > 1 ? command_key(&keys->cmd, i) : keys->only;
}

static inline void fan_keys_fini(struct fan_keys *keys)
{
	if (keys->count > 1) parser_fini(&keys->parser);
}

#endif
