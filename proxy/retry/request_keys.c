#include "proxy/retry/request_keys.h"

#include <stdlib.h>
#include <xxhash.h>

#include "common/proto/redis/codec_resp.h"

static int compare_digests(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

void request_keys_read(struct request_keys *keys, const struct request *req)
{
	const struct codec_limits *limits = &req->pool->limits;
	struct parser p = { .learnt = req->view->core->parser.learnt };
	struct slice rest = req->sent;
	struct command cmd;
	if (keys->digests != NULL) return;
	keys->digests = xmalloc(sizeof(*keys->digests));
	while (resp_next_command(&p, limits, &rest, &cmd)) {
		keys->digests = xreallocarray(keys->digests, keys->count + cmd.key_count + 1,
					      sizeof(*keys->digests));
		for (uint32_t i = 0; i < cmd.key_count; i++) {
			const struct slice key = command_key(&cmd, i);
			keys->digests[keys->count++] =
			    XXH3_64bits_withSeed(key.p, key.n, limits->pool);
		}
	}
	qsort(keys->digests, keys->count, sizeof(*keys->digests), compare_digests);
	parser_fini(&p);
}

void request_keys_fini(struct request_keys *keys)
{
	free(keys->digests);
}

bool request_keys_overlap(const struct request_keys *a, const struct request_keys *b)
{
	for (uint32_t i = 0; i < a->count; i++)
		if (bsearch(&a->digests[i], b->digests, b->count, sizeof(*b->digests),
			    compare_digests) != NULL)
			return true;
	return false;
}
