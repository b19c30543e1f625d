/* logging.c - LoggingRoute: a line in the log for each request. */
#include "common/base/log.h"
#include "proxy/routes/fan.h"

static void logging_on_answer(struct fan *f, const struct answer *a)
{
	/* At this level there is no limit to how many a second are written. */
	static struct log_site here = { .file = "request", .level = LOG_LEVEL_VERB };
	static const char *const words[] = { "found or done", "not found or not done", "failed" };
	const uint64_t took_us = core_now(f->core) - f->parent->start_us;
	log_write(&here, "%s %.*s: %s, %zu bytes, %llu us%s%s", f->info->name, (int)f->key.n,
		  f->key.p, words[class_of(a)], a->chain ? a->chain->bytes : a->bytes.n,
		  (unsigned long long)took_us, a->err ? ": " : "", a->err ? err_text(a->err) : "");
	fan_answer(f, a);
}

const struct handle_type logging_handle = {
	.is_up = tree_first_is_up,
	.begin = fan_ask_first,
	.on_answer = logging_on_answer,
};
