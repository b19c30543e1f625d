#include "agent/promote/command_batch.h"

#include "common/proto/redis/codec_resp.h"

void batch_add_strings(struct batch *b, const char *const *words)
{
	resp_put_strings(&b->bytes, words);
	b->count++;
}

void batch_fini(struct batch *b)
{
	scratch_fini(&b->bytes);
	b->count = 0;
}
