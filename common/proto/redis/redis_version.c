#include "common/proto/redis/redis_version.h"

#include <stdio.h>

#include "common/proto/redis/redis_replies.h"

enum { PARTS = 3, PART_LIMIT = 1000 };

static uint32_t version_of(struct slice text)
{
	uint32_t version = 0;
	size_t at = 0;
	for (int part = 0; part < PARTS; part++) {
		if (part > 0 && (at == text.n || text.p[at++] != '.')) return 0;
		const size_t begin = at;
		uint32_t number = 0;
		for (; at < text.n && text.p[at] >= '0' && text.p[at] <= '9'; at++) {
			number = number * 10 + (uint32_t)(text.p[at] - '0');
			if (number >= PART_LIMIT) return 0;
		}
		if (at == begin) return 0;
		version = version * PART_LIMIT + number;
	}
	return version;
}

uint32_t redis_version_of_hello(struct slice reply)
{
	/* In HELLO, Valkey reports its own version. In INFO, every Valkey release reports the Redis
	 * version from which Valkey was forked. Return that Redis version here too, so that HELLO
	 * and INFO give the same result. */
	if (slice_eq(resp_text(resp_member(reply, SLICE("server"))), SLICE("valkey")))
		return version_of(SLICE("7.2.4"));
	return version_of(resp_text(resp_member(reply, SLICE("version"))));
}

uint32_t redis_version_of_info(struct slice reply)
{
	return version_of(redis_info_field(reply, SLICE("redis_version")));
}

bool redis_version_is_newer_than_table(struct slice text, bool is_valkey)
{
	const uint32_t known = version_of(is_valkey ? SLICE("9.2.0") : SLICE("8.12.0"));
	return version_of(text) / PART_LIMIT > known / PART_LIMIT;
}

void redis_version_text(uint32_t version, char out[REDIS_VERSION_BYTES])
{
	snprintf(out, REDIS_VERSION_BYTES, "%u.%u.%u", version / PART_LIMIT / PART_LIMIT,
		 version / PART_LIMIT % PART_LIMIT, version % PART_LIMIT);
}
