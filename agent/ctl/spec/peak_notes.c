#include "agent/ctl/spec/peak_notes.h"

#include "agent/view/out.h"

void peak_notes(const struct ctl *c, const char *pool, const struct spec *spec,
		const struct peaks *peaks)
{
	struct scratch text = { 0 };
	if (c->dry_run && peaks->count > 0) {
		peaks_text(peaks, &text);
		out_note("%s: memory at the peak: %.*s", pool, (int)text.n, text.p);
	}
	for (uint32_t i = 0; i < peaks->count; i++) {
		const struct peak *p = &peaks->items[i];
		if (p->verdict == PEAK_FITS) continue;
		const bool waits = p->verdict == PEAK_LACKS_ROOM && !spec->moving.accept_worse;
		scratch_clear(&text);
		peak_text(p, &text);
		out_note("%s: %.*s%s", pool, (int)text.n, text.p,
			 waits ? ". The change waits for that" : "");
	}
	scratch_fini(&text);
}
