#include "agent/follow/goodbye.h"

#include <stdio.h>

#include "common/base/left_mark.h"
#include "common/base/log.h"

void goodbye_init(struct goodbye *g, struct registration *registration)
{
	*g = (struct goodbye){ .registration = registration };
	g->is_returning = left_mark_is_set(registration->host->config->run_dir);
}

bool goodbye_outdates_copy(const struct goodbye *g)
{
	return g->is_returning && reader_confirmed_us(g->registration->host->reader) == 0;
}

void goodbye_check_return(struct goodbye *g)
{
	const struct follower *host = g->registration->host;
	char path[STORE_PATH_MAX];
	if (!g->is_returning || g->is_final || goodbye_outdates_copy(g)) return;
	snprintf(path, sizeof(path), "agents/%.255s", host->config->id);
	if (!keeper_has(host->keeper, path)) return;
	left_mark_clear(host->config->run_dir);
	g->is_returning = false;
}

enum goodbye_state goodbye_say(struct goodbye *g)
{
	const struct follower *host = g->registration->host;
	struct err_at at = { 0 };
	if (!g->is_final) {
		if (push_finds_proxy(host->push)) return GOODBYE_WAITS_FOR_PROXIES;
		if (left_mark_set(host->config->run_dir, &at) != ERR_NONE) {
			log_error("%s: %s", at.where, at.why);
			return GOODBYE_FAILED;
		}
		/* Check again: a proxy may have started before the mark was written. */
		if (push_finds_proxy(host->push)) {
			if (!g->is_returning) left_mark_clear(host->config->run_dir);
			return GOODBYE_WAITS_FOR_PROXIES;
		}
		push_close(host->push);
		g->is_final = true;
	}
	return registration_leave(g->registration) ? GOODBYE_SAID : GOODBYE_WAITS_FOR_TREE;
}
