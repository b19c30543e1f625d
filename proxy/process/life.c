#include "proxy/process/life.h"

#define IN(state) (1U << LIFE_##state)

static const unsigned allowed_in[] = {
	[ACT_FOLLOW] = IN(WARMING) | IN(SERVING) | IN(DELAYING) | IN(HANDING) | IN(DRAINING),
	[ACT_CONFIGURE] = IN(WARMING) | IN(SERVING) | IN(DELAYING),
	[ACT_START_LISTENERS] = IN(SERVING) | IN(DELAYING),
	[ACT_RESEND] = IN(SERVING) | IN(DELAYING),
	[ACT_TAKEOVER] = IN(SERVING),
};

enum life_state life_state(const struct proxy *p)
{
	if (p->stopped) return LIFE_STOPPED;
	if (p->snapshot == NULL) return LIFE_STARTING;
	if (p->stopping) return LIFE_DRAINING;
	if (p->is_handing_over) return LIFE_HANDING;
	if (p->process.draining) return LIFE_DELAYING;
	return p->process.ready ? LIFE_SERVING : LIFE_WARMING;
}

bool life_allows(const struct proxy *p, enum life_act act)
{
	return (allowed_in[act] & (1U << life_state(p))) != 0;
}
