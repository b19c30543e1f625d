#include "proxy/process/lease.h"

#include "common/base/clock.h"

static void proxy_lease_set(struct proxy *p, uint64_t until_us)
{
	__atomic_store_n(&p->shared.lease_until_us, until_us, __ATOMIC_RELAXED);
}

bool proxy_lease_has_lapsed(const struct proxy *p)
{
	return p->shared.lease_until_us && clock_boot_us() >= p->shared.lease_until_us;
}

bool proxy_lacks_lease(const struct proxy *p)
{
	if (p->shared.lease_until_us && !proxy_lease_has_lapsed(p)) return false;
	for (uint32_t i = 0; i < p->topology->pool_count; i++) {
		const struct transition *t = p->topology->pools[i].transition;
		if (t && t->lease_ms) return true;
	}
	return false;
}

uint64_t proxy_lease_left_ms(const struct proxy *p)
{
	uint64_t now = clock_boot_us(), until = p->shared.lease_until_us;
	return until > now ? (until - now) / 1000 : 0;
}

void proxy_lease(struct proxy *p, uint32_t ms)
{
	uint64_t now = clock_boot_us();
	p->lease_late_ms = 0;
	if (!p->undrained || (p->shared.lease_until_us && !proxy_lease_has_lapsed(p))) {
		proxy_lease_set(p, now + ms * 1000ull);
		return;
	}
	p->lease_late_ms = ms;
	p->lease_late_us = now;
}

void proxy_lease_begin(struct proxy *p)
{
	if (p->lease_late_ms) proxy_lease_set(p, p->lease_late_us + p->lease_late_ms * 1000ull);
	p->lease_late_ms = 0;
}
