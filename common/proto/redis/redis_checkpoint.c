#include "common/proto/redis/redis_checkpoint.h"

#include "common/proto/redis/lua/scripts.h"

void redis_checkpoint_put(struct scratch *out, enum redis_checkpoint_script script,
			  const struct redis_import *im, const struct redis_texts *keys)
{
	static const char *const texts[] = { [CHECKPOINT_DROP] = lua_checkpoint_drop,
					     [CHECKPOINT_SAVED] = lua_checkpoint_saved,
					     [CHECKPOINT_FREE] = lua_checkpoint_free };
	redis_import_put_eval(out, texts[script], SLICE(REDIS_EPOCH_KEY), im, keys->count);
	if (keys->count > 0) scratch_puts(out, keys->bytes);
}
