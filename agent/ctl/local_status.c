#include "agent/ctl/local_status.h"

#include "agent/view/local_proxies.h"
#include "agent/view/local_report.h"
#include "common/base/clock.h"
#include "common/base/memory.h"

enum { RATES_US = 1000000 };

bool local_status_has_proxies(const struct ctl *c)
{
	struct client_names names;
	proxy_sockets(c->run_dir, &names);
	const bool found = names.count > 0;
	client_names_fini(&names);
	return found;
}

/* Read the proxies' traffic statistics. Returns NULL if a proxy does not answer; *why_out then
 * names that proxy. */
static json_t *read_traffic(const struct local_question *q, enum local_rates rates,
			    struct err_at *why_out)
{
	json_t *before = proxies_ask(q->paths, "stats.show", q->timeout_ms, why_out);
	json_t *now = NULL, *traffic = NULL;
	const uint64_t began_us = clock_now_us();
	if (json_object_size(before) == q->paths->count) {
		if (rates == LOCAL_WITH_RATES) clock_sleep_us(RATES_US);
		now = rates == LOCAL_WITH_RATES
			  ? proxies_ask(q->paths, "stats.show", q->timeout_ms, why_out)
			  : json_incref(before);
		traffic = traffic_between(before, now, clock_now_us() - began_us + 1);
	}
	json_decref(before);
	json_decref(now);
	return traffic;
}

enum ctl_exit local_status_read(struct ctl *c, const char *socket, const char *pool,
				enum local_rates rates, struct fleet_status *out,
				struct server_lists *lists_out)
{
	struct client_names paths = { 0 };
	struct err_at why = { 0 };
	if (socket != NULL) {
		paths = (struct client_names){ xcalloc(1, sizeof(*paths.names)), 1 };
		paths.names[0] = xstrdup(socket);
	} else {
		proxies_find(c->run_dir, &paths);
	}
	struct local_question q = { .paths = &paths, .pool = pool, .timeout_ms = c->timeout_ms };
	json_t *traffic = read_traffic(&q, rates, &why);
	q.traffic = traffic;
	const bool has_answers = traffic != NULL;
	*out = (struct fleet_status){ 0 };
	*lists_out = has_answers ? local_report(&q, out) : (struct server_lists){ 0 };
	json_decref(traffic);
	client_names_fini(&paths);
	if (!has_answers) {
		ctl_say("%s: %s", why.where, why.why);
		return CTL_AWAY;
	}
	if (pool == NULL || out->pools.count > 0) return CTL_OK;
	ctl_say("no proxy here has a pool '%s'", pool);
	return CTL_REFUSED;
}
