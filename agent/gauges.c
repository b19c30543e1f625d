#include "agent/gauges.h"

#include <unistd.h>

#include "agent/follow/pool_list.h"
#include "agent/follow/push.h"
#include "agent/follow/reader.h"
#include "agent/notify/agent_metrics.h"
#include "agent/notify/outputs.h"
#include "agent/notify/webhook.h"

void observe_proxies(const struct push *push, struct agent_metrics *m)
{
	static const enum agent_metric states[] = {
		[PUSH_SILENT] = AGENT_METRIC_proxies_silent,
		[PUSH_BEHIND] = AGENT_METRIC_proxies_behind,
		[PUSH_REFUSED] = AGENT_METRIC_proxies_refused,
		[PUSH_APPLIED] = AGENT_METRIC_proxies_applied,
		[PUSH_DRAINED] = AGENT_METRIC_proxies_drained,
	};
	struct push_proxy proxies[PUSH_PROXIES_MAX];
	uint32_t count = push_list(push, proxies, PUSH_PROXIES_MAX);
	uint64_t counts[PUSH_DRAINED + 1] = { 0 }, lag_ms = 0;
	for (uint32_t i = 0; i < count && i < PUSH_PROXIES_MAX; i++) {
		counts[proxies[i].state]++;
		if (proxies[i].lag_ms > lag_ms) lag_ms = proxies[i].lag_ms;
	}
	for (int i = 0; i <= PUSH_DRAINED; i++) agent_gauge(m, states[i], counts[i]);
	agent_gauge(m, AGENT_METRIC_proxies, count);
	agent_gauge(m, AGENT_METRIC_proxies_lag_seconds, lag_ms * 1000);
	agent_gauge(m, AGENT_METRIC_proxies_lag_ms, lag_ms);
}

void observe_pools(const struct tree_reader *reader, struct agent_metrics *m)
{
	agent_metrics_begin(m);
	for (uint32_t i = 0; i < reader_pool_count(reader); i++) {
		const struct reader_pool *r = reader_pool(reader, i);
		struct agent_pool_metrics *p = agent_metrics_pool(m, r->name);
		if (r->body && r->body->pool_count > 0)
			p->m[AGENT_POOL_servers] = r->body->pools[0].server_count;
		p->m[AGENT_POOL_ejected] = r->state.ejected_count;
		p->m[AGENT_POOL_epoch] = r->state.epoch;
		p->m[AGENT_POOL_step] = r->state.step;
		p->m[AGENT_POOL_problem] = r->problem != NULL;
	}
}

void observe_outside(const struct webhooks *webhooks, const struct outputs *outputs,
		     struct agent_metrics *m)
{
	struct webhook_counts w;
	struct outputs_counts o;
	webhooks_counts(webhooks, &w);
	outputs_counts(outputs, &o);
	agent_gauge(m, AGENT_METRIC_webhooks_sent, w.sent);
	agent_gauge(m, AGENT_METRIC_webhooks_failed, w.failed);
	agent_gauge(m, AGENT_METRIC_webhooks_dropped, w.dropped);
	agent_gauge(m, AGENT_METRIC_webhooks_waiting, w.waiting);
	agent_gauge(m, AGENT_METRIC_outputs_written, o.written);
	agent_gauge(m, AGENT_METRIC_outputs_failed, o.failed);
	agent_gauge(m, AGENT_METRIC_commands, o.commands);
	agent_gauge(m, AGENT_METRIC_commands_failed, o.commands_failed);
}
