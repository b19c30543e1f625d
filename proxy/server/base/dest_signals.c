#include "proxy/server/base/dest_signals.h"

#include "proxy/server/base/host_name.h"

enum { RECHECK_AGAIN_US = 100000 };

/* Any worker may find an outage first. */
static void dest_date_outage(const struct dest *d)
{
	uint64_t none = 0;
	if (d->server->outage && (dest_alarms(d) & ALARMS_DOWN))
		__atomic_compare_exchange_n(&d->server->outage->since_us, &none, core_now(d->core),
					    false, __ATOMIC_RELAXED, __ATOMIC_RELAXED);
}

static void dest_end_outage(const struct dest *d)
{
	struct server_outage *outage = d->server->outage;
	__atomic_store_n(&outage->since_us, 0, __ATOMIC_SEQ_CST);
	__atomic_store_n(&outage->cut_off_until_us, 0, __ATOMIC_RELAXED);
	__atomic_store_n(&outage->reached_us, 0, __ATOMIC_RELAXED);
	__atomic_store_n(&outage->is_refused, false, __ATOMIC_RELAXED);
	__atomic_store_n(&outage->is_told, false, __ATOMIC_RELAXED);
	dest_date_outage(d); /* another worker may have found the next one already */
}

void dest_begin_alarm(const struct dest *d, enum server_alarm alarm)
{
	__atomic_add_fetch(d->alarms, alarm, __ATOMIC_SEQ_CST);
	dest_date_outage(d);
}

void dest_end_alarm(const struct dest *d, enum server_alarm alarm)
{
	const uint32_t left = __atomic_sub_fetch(d->alarms, alarm, __ATOMIC_SEQ_CST);
	if (d->server->outage && !(left & ALARMS_DOWN)) dest_end_outage(d);
	if ((left & ALARM_NOTES) && !(left & ALARMS_DOWN))
		mailbox_post(d->core->main, &(struct mail){ .kind = MAIN_BACK });
}

void dest_on_dead_conn(const struct dest *d)
{
	mailbox_post(d->core->main, &(struct mail){ .kind = MAIN_DEAD_CONN, .id = d->id });
}

void dest_recheck_address(struct dest *d)
{
	if (d->server->name) host_name_on_loss(d->server->name);
	dest_recheck_role(d);
}

void dest_recheck_role(struct dest *d)
{
	if (!dest_can_fail_over(d) ||
	    (d->doubted_us && core_now(d->core) < d->doubted_us + RECHECK_AGAIN_US))
		return;
	d->doubted_us = core_now(d->core);
	mailbox_post(d->core->main,
		     &(struct mail){ .kind = MAIN_DOUBT, .id = d->server->copy->search });
}
