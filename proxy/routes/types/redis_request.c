#include "proxy/routes/types/redis_request.h"

void redis_request(struct fan *f, uint32_t child, enum fan_wait wait, enum resp_id id,
		   struct slice key, const struct slice *words, uint32_t count)
{
	const struct slice own_key = f->key;
	const uint32_t own_count = f->key_count;
	struct scratch text = { 0 };
	resp_put_command(&text, words, count);
	f->key = key;
	f->key_count = 1;
	fan_send(f, child, wait, &resp_command_at(id)->op, scratch_slice(&text),
		 (struct slice){ 0 }, NULL);
	f->key = own_key;
	f->key_count = own_count;
	scratch_fini(&text);
}
