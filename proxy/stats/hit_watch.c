#include "proxy/stats/hit_watch.h"

enum {
	SAMPLE_KEYS = 50,
	SAMPLES_TO_LEARN = 5,
	SAMPLES_TO_BEGIN = 5,
	SAMPLES_TO_END = 3,
	USUAL_LEAST_PERCENT = 40,
	USUAL_US = 300000000,
	IDLE_US = 60000000,	     /* a collapse ends after this long without a sample */
	COLLAPSE_MAX_US = 900000000, /* after this long, the low rate counts as the usual one */
};

static void set_collapsed(struct hit_watch *w, bool is_collapsed, uint64_t now_us)
{
	w->is_collapsed = is_collapsed;
	w->collapsed_us = now_us;
	w->run = 0;
}

static void judge(struct hit_watch *w, uint32_t percent, uint64_t now_us, uint64_t wall_ms)
{
	if (w->is_collapsed) {
		w->run = 4 * percent >= 3 * w->usual_percent ? w->run + 1 : 0;
		if (w->run == SAMPLES_TO_END) set_collapsed(w, false, now_us);
		return;
	}
	if (w->run == 0) {
		w->usual_percent = (uint32_t)(100 * (w->usual_hits / w->usual_keys));
		w->since_ms = wall_ms;
	}
	if (w->run == 0 || percent < w->percent) w->percent = percent;
	const bool is_low =
	    w->usual_percent >= USUAL_LEAST_PERCENT && 2 * percent < w->usual_percent;
	w->run = is_low ? w->run + 1 : 0;
	if (w->run == SAMPLES_TO_BEGIN) set_collapsed(w, true, now_us);
}

void hit_watch_check(struct hit_watch *w, uint64_t hits, uint64_t misses, uint64_t now_us,
		     uint64_t wall_ms)
{
	const uint64_t found = hits - w->hits, keys = found + (misses - w->misses);
	const uint64_t took_us = now_us - w->sampled_us;
	if (w->is_collapsed && (took_us >= IDLE_US || now_us - w->collapsed_us >= COLLAPSE_MAX_US))
		set_collapsed(w, false, now_us);
	if (keys < SAMPLE_KEYS) return;
	if (w->sample_count++ >= SAMPLES_TO_LEARN)
		judge(w, (uint32_t)(100 * found / keys), now_us, wall_ms);
	const double weight = USUAL_US / (double)(USUAL_US + took_us);
	w->usual_hits = w->usual_hits * weight + (double)found;
	w->usual_keys = w->usual_keys * weight + (double)keys;
	w->hits = hits;
	w->misses = misses;
	w->sampled_us = now_us;
}
