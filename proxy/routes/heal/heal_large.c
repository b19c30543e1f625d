#include "proxy/routes/heal/heal_large.h"

#include "common/base/log.h"
#include "proxy/routes/heal/heal_batch.h"

enum { DOUBLINGS_MAX = 7, REST_TICKS_MAX = 1200, WARNED_FAILURE = 3, KEY_CHARS = 200 };

static struct slice key_of(const struct heal_large *l)
{
	return l->key.n > 0 ? scratch_slice(&l->key) : SLICE("");
}

static void warn_of(const struct heal_large *l)
{
	struct scratch name = { 0 };
	scratch_put_printable(&name, key_of(l), KEY_CHARS);
	log_warn("healing: the large key '%.*s' is not mended yet: it keeps changing, or its dump "
		 "exceeds the pool's timeout or largest value",
		 (int)name.n, name.n > 0 ? name.p : "");
	scratch_fini(&name);
}

static void on_batch(void *ctx, const struct batch_result *result)
{
	struct healer *h = ctx;
	struct heal_large *l = &h->large;
	l->is_running = false;
	l->failures = result->done > 0 || result->settled > 0 ? 0 : l->failures + 1;
	const uint64_t rest = (uint64_t)(h->ticks - l->began)
			      << (l->failures < DOUBLINGS_MAX ? l->failures : DOUBLINGS_MAX);
	l->rest_ticks = rest < REST_TICKS_MAX ? (uint32_t)rest : REST_TICKS_MAX;
	if (l->failures >= WARNED_FAILURE) warn_of(l);
}

void large_on_tick(struct healer *h)
{
	struct heal_large *l = &h->large;
	if (l->rest_ticks > 0) l->rest_ticks--;
	if (l->is_running || l->rest_ticks > 0 || l->offers == 0) return;
	struct heal_batch *b = heal_batch_new(h);
	heal_batch_add_large(b, key_of(l));
	l->offers = 0;
	l->began = h->ticks;
	l->is_running = true;
	heal_batch_start(b, on_batch, h);
}
