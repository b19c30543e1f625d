#include "agent/promote/foreign_watch.h"

#include "common/client/foreign_client.h"

enum {
	LIST_EVERY_US = 5000000,
	/* An idle connection can begin to write without a change of the counts. */
	UNCHANGED_LIST_EVERY_US = 60000000,
	LINE_US = 200, /* the budget: 5,000 lines a second, which is about 2 MB */
	AGE_MIN_S = 5, /* a call of redis-cli or an exporter's scrape is over by then */
};

/* Until this time, the budget is reserved for planned lists. */
static uint64_t reserved_us;

bool foreign_watch_wants_list(struct foreign_watch *w, const struct replica_view *v,
			      uint64_t now_us)
{
	const bool has_changed =
	    v->client_count != w->client_count || v->accepted_count != w->accepted_count;
	const uint64_t every_us =
	    has_changed || w->must_repeat ? LIST_EVERY_US : UNCHANGED_LIST_EVERY_US;
	if (w->due_us == 0) {
		if (w->listed_us != 0 && now_us < w->listed_us + every_us) return false;
		w->due_us = reserved_us > now_us ? reserved_us : now_us;
		reserved_us = w->due_us + (v->client_count * LINE_US);
	}
	if (now_us < w->due_us) return false;
	w->due_us = 0;
	w->listed_us = now_us;
	w->client_count = v->client_count;
	w->accepted_count = v->accepted_count;
	return true;
}

void foreign_watch_read(struct foreign_watch *w, struct slice reply)
{
	struct slice rest = resp_text(reply);
	w->found = (struct foreign_report){ 0 };
	w->must_repeat = false;
	for (struct listed_client client; client_list_next(&rest, &client);) {
		const enum connection_kind kind = foreign_client_kind(&client);
		uint64_t age_s = 0;
		if (kind == CONNECTION_OWN) continue;
		slice_number(client_list_field(client.line, "age"), &age_s);
		w->must_repeat |= kind == CONNECTION_FOREIGN || age_s < AGE_MIN_S;
		if (kind != CONNECTION_FOREIGN || age_s < AGE_MIN_S) continue;
		w->found.count++;
		foreign_report_add_host(&w->found, foreign_client_host(&client));
	}
}
