#include "agent/ctl/spec/peak_warnings.h"

#include "agent/view/out.h"

enum { BUSY_PERCENT = 50 };

void peak_warnings(const struct ctl *c, const char *pool, const struct spec *spec,
		   const struct peaks *peaks)
{
	struct scratch text = { 0 };
	if (c->dry_run && peaks->count > 0) {
		peaks_text(peaks, &text);
		out_note("%s: memory at the peak: %.*s", pool, (int)text.n, text.p);
	}
	for (uint32_t i = 0; i < peaks->count; i++) {
		const struct peak *p = &peaks->items[i];
		if (p->cpu_percent > BUSY_PERCENT)
			out_note("%s: %s uses %u %% of a core. The first write of each moving key "
				 "costs it "
				 "about 4 times as much as now, so it may answer late",
				 pool, p->server->ring_name, p->cpu_percent);
		if (p->verdict == PEAK_FITS) continue;
		const bool waits = p->verdict == PEAK_LACKS_ROOM && !spec->moving.accept_worse;
		scratch_clear(&text);
		peak_text(p, &text);
		out_note("%s: %.*s%s", pool, (int)text.n, text.p,
			 waits ? ". The change waits for that" : "");
	}
	scratch_fini(&text);
}
