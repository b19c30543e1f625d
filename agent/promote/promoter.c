#include "agent/promote/promoter.h"

#include <stdio.h>

#include "agent/config/agent_events.h"
#include "agent/promote/case_report.h"
#include "agent/promote/healthy_primary.h"
#include "agent/promote/report_node.h"
#include "agent/store/chain.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"

/* A server is "unprotected" if it could not survive the loss of its primary. The reason why it is
 * unprotected can change. A new reason is logged only after it has lasted for REASON_LASTS_US. This
 * delay doubles with each log entry, so that frequent changes do not fill the log. */
enum { REASON_LASTS_US = 2000000, REASON_LASTS_MAX_US = 600000000 };

/* One server. */
struct promoter_entry {
	struct promoter_entry *next;
	struct promoter *promoter;
	struct server_driver *driver;
	char name[SERVER_NAME_SIZE];
	char wish_path[STORE_PATH_MAX];
	/* The stat of the node that holds an operator's request for a promotion (a "wish"), if the
	 * driver is working on such a request. */
	struct store_stat wish_stat;
	int64_t answered_id; /* modification id of the request that was answered last */
	bool is_named;
	bool is_recording; /* `step` is being written to the tree */
	struct step step;
	bool is_protected;
	/* The last logged reason why the server is unprotected. It is reset to "" when the server
	 * becomes protected. */
	char told_why[REPORT_WHY_SIZE];
	char why[REPORT_WHY_SIZE]; /* the latest reason why the server is unprotected */
	uint64_t why_us;	   /* when `why` last changed */
	uint64_t lasts_us;
	enum admission admission; /* the last result of admission_of(); on_change reports changes */
	bool is_judged;
};

struct promoter {
	struct primaries_node_home home;
	struct promoter_events events;
	struct mirror *mirror;
	char *pool;
	struct primaries_node *primaries_node;
	struct report_node *report;
	struct promoter_entry *entries;
	/* since the last promoter_begin(), promoter_plan() has put off creating some driver */
	bool lacks_drivers;
	int64_t node_id; /* modification id of the primaries node, when it was last checked */
};

static struct promoter_entry *find_entry(const struct promoter *p, const char *server)
{
	struct promoter_entry *e = p->entries;
	while (e && strcmp(e->name, server) != 0) e = e->next;
	return e;
}

static void announce(const struct promoter_entry *e, enum agent_event event, const char *why)
{
	const struct promoter_events *events = &e->promoter->events;
	events->on_event(events->ctx, agent_event_name(event), e->name, why);
}

/* --- requests ------------------------------------------------------------------------------ */

static void on_answered(void *ctx, enum store_rc rc, const struct store_stat *stat,
			const char *path)
{
	(void)stat, (void)path;
	struct promoter *p = ctx;
	if (rc == STORE_OK) return;
	/* The answer to an operator's request could not be written. Forget which requests were
	 * answered, so that each driver gets its request again if the tree has no answer to it. */
	for (struct promoter_entry *e = p->entries; e; e = e->next) e->answered_id = 0;
	p->events.on_change(p->events.ctx);
}

static void answer(struct promoter_entry *e, const struct step *step)
{
	const char *refusal = step->why;
	const struct server_case *c = server_driver_case(e->driver);
	struct promotion_wish wish = c->wish;
	struct scratch text = { 0 };
	wish.outcome = refusal[0] ? PROMOTION_REFUSED : PROMOTION_DONE;
	snprintf(wish.why, sizeof(wish.why), "%s", refusal);
	memcpy(wish.warning, step->warning, sizeof(wish.warning));
	if (!refusal[0]) memcpy(wish.to, c->record.primary.address, sizeof(wish.to));
	else log_notice("pool %s: %s is not promoted: %s", e->promoter->pool, e->name, refusal);
	promotion_wish_print(&wish, &text);
	store_put(e->promoter->home.store, e->wish_path, scratch_slice(&text), e->wish_stat.version,
		  on_answered, e->promoter);
	scratch_fini(&text);
	e->answered_id = e->wish_stat.mzxid;
	server_driver_hear(e->driver, NULL, c->nannies);
	server_driver_resume(e->driver, promoter_record(e->promoter, e->name));
}

static void hear(struct promoter_entry *e, enum nannies_view nannies)
{
	struct promotion_wish wish;
	const struct mirror_node *node = mirror_data(e->promoter->mirror, e->wish_path);
	if (node->state == MIRROR_PENDING) return;
	const bool is_open = node->state == MIRROR_OK && node->stat.mzxid != e->answered_id &&
			     promotion_wish_parse(node->data, &wish) &&
			     wish.outcome == PROMOTION_OPEN;
	if (is_open) e->wish_stat = node->stat;
	server_driver_hear(e->driver, is_open ? &wish : NULL, nannies);
}

/* --- what drivers say ---------------------------------------------------------------------- */

static void on_write(void *ctx, struct server_driver *s, const struct step *step)
{
	(void)s;
	struct promoter_entry *e = ctx;
	if (step->kind == STEP_ANSWER) {
		answer(e, step);
		return;
	}
	e->step = *step;
	e->is_recording = true;
	primaries_node_change(e->promoter->primaries_node, e->name,
			      step->kind == STEP_RECORD ? &step->record : NULL);
}

static enum admission admission_of(struct promoter_entry *e, bool *is_judged_out,
				   char why[REPORT_WHY_SIZE])
{
	const struct server_case *c = server_driver_case(e->driver);
	struct primary_record first;
	const enum admission verdict = admission_of_spec(c, why);
	*is_judged_out = verdict == ADMISSION_GOOD;
	if (verdict != ADMISSION_GOOD || c->settings.mode != CASE_CANDIDATE) return verdict;
	/* Proxies find a primary only by its label, so the label must be written before the spec is
	 * applied. */
	if (!c->has_record)
		return admission_first_record(c, &first, why) == ADMISSION_ABSENT
			   ? ADMISSION_GOOD
			   : ADMISSION_PENDING;
	if (c->record.is_unverified || healthy_primary_is_active(c)) return ADMISSION_GOOD;
	const struct instance *primary = case_primary(c);
	if (!primary || !primary->is_answering || !primary->why[0]) return ADMISSION_PENDING;
	snprintf(why, REPORT_WHY_SIZE, "%s cannot be made a primary: %s", primary->address,
		 primary->why);
	return ADMISSION_REFUSED;
}

/* Log at once when a server loses its protection. The first reason is often temporary. So if the
 * reason changes and the new one lasts, log again. */
static void announce_unprotected(struct promoter_entry *e, const struct server_case *c,
				 const struct replica_set_report *r)
{
	if (strcmp(e->why, r->why) != 0) e->why_us = c->now_us;
	memcpy(e->why, r->why, sizeof(e->why));
	if (e->is_protected || e->lasts_us == 0) e->lasts_us = REASON_LASTS_US;
	const bool has_lasted = c->now_us - e->why_us >= e->lasts_us;
	if (e->is_protected ? c->is_vetoed && !has_lasted
			    : !has_lasted || strcmp(e->told_why, r->why) == 0)
		return;
	/* Do not warn while replication is being set up: the server has never been protected. */
	if (!e->is_protected && !e->told_why[0] && !r->needs_operator) return;
	if (!e->is_protected && e->lasts_us < REASON_LASTS_MAX_US) e->lasts_us *= 2;
	e->is_protected = false;
	memcpy(e->told_why, r->why, sizeof(e->told_why));
	announce(e, AGENT_EVENT_UNPROTECTED, r->why);
}

static void report(struct promoter_entry *e, const struct server_case *c)
{
	struct replica_set_report r;
	if (c->settings.mode != CASE_IN_FORCE) {
		report_node_set(e->promoter->report, e->name, NULL);
		return;
	}
	if (!case_report(c, &r)) return;
	report_node_set(e->promoter->report, e->name, &r);
	if (!r.is_protected) {
		announce_unprotected(e, c, &r);
		return;
	}
	if (!e->is_protected) announce(e, AGENT_EVENT_PROTECTED, "a replica is in sync");
	e->is_protected = true;
	e->told_why[0] = e->why[0] = '\0';
}

static void on_judged(void *ctx, struct server_driver *s)
{
	struct promoter_entry *e = ctx;
	char why[REPORT_WHY_SIZE];
	bool is_judged = false;
	report(e, server_driver_case(s));
	const enum admission admission = admission_of(e, &is_judged, why);
	if (admission == e->admission && is_judged == e->is_judged) return;
	e->admission = admission;
	e->is_judged = is_judged;
	e->promoter->events.on_change(e->promoter->events.ctx);
}

enum admission promoter_admission(struct promoter *p, bool *is_judged_out,
				  char why[REPORT_WHY_SIZE])
{
	enum admission all = primaries_node_records(p->primaries_node) && !p->lacks_drivers
				 ? ADMISSION_GOOD
				 : ADMISSION_PENDING;
	*is_judged_out = all == ADMISSION_GOOD;
	for (struct promoter_entry *e = p->entries; e; e = e->next) {
		char reason[REPORT_WHY_SIZE];
		bool is_judged = false;
		const enum admission one = admission_of(e, &is_judged, reason);
		*is_judged_out &= is_judged;
		if (one == ADMISSION_PENDING) all = one;
		if (one != ADMISSION_REFUSED) continue;
		snprintf(why, REPORT_WHY_SIZE, "server %.60s: %.500s", e->name, reason);
		*is_judged_out = false;
		return one;
	}
	return all;
}

/* --- what the primaries node says ---------------------------------------------------------- */

static void drop_entries(struct promoter *p, bool keep_named)
{
	for (struct promoter_entry **at = &p->entries; *at;) {
		struct promoter_entry *e = *at;
		if (keep_named && e->is_named) {
			at = &e->next;
			continue;
		}
		*at = e->next;
		if (keep_named) report_node_set(p->report, e->name, NULL);
		server_driver_free(&e->driver);
		free(e);
	}
}

static void on_taken(void *ctx)
{
	const struct promoter *p = ctx;
	p->events.on_change(p->events.ctx);
}

static void on_written(void *ctx)
{
	const struct promoter *p = ctx;
	for (struct promoter_entry *e = p->entries; e; e = e->next) {
		if (!e->is_recording) continue;
		e->is_recording = false;
		const struct server_case *c = server_driver_case(e->driver);
		if (e->step.is_promotion) failpoint("primary recorded");
		else if (c->has_record && e->step.record.term > c->record.term)
			failpoint("term raised");
		if (e->step.is_promotion) announce(e, AGENT_EVENT_PROMOTED, e->step.why);
		else if (e->step.kind == STEP_RECORD)
			log_notice("pool %s: server %s: %s", p->pool, e->name, e->step.why);
		server_driver_resume(e->driver, promoter_record(p, e->name));
	}
	p->events.on_change(p->events.ctx);
}

static void on_lost(void *ctx)
{
	struct promoter *p = ctx;
	drop_entries(p, false);
	p->events.on_change(p->events.ctx);
}

/* --- plans --------------------------------------------------------------------------------- */

bool promoter_begin(struct promoter *p, bool has_replicas)
{
	char path[STORE_PATH_MAX];
	pool_path(path, p->pool, "primaries");
	const struct mirror_node *node = mirror_data(p->mirror, path);
	if (has_replicas || node->state == MIRROR_OK) primaries_node_open(p->primaries_node);
	if (node->state != MIRROR_PENDING && node->stat.mzxid != p->node_id) {
		p->node_id = node->stat.mzxid;
		primaries_node_check(p->primaries_node);
	}
	for (struct promoter_entry *e = p->entries; e; e = e->next) e->is_named = false;
	p->lacks_drivers = false;
	return primaries_node_records(p->primaries_node) != NULL;
}

const struct primary_record *promoter_record(const struct promoter *p, const char *server)
{
	const struct primaries *records = primaries_node_records(p->primaries_node);
	return records != NULL ? primaries_find(records, server) : NULL;
}

static struct promoter_entry *add_entry(struct promoter *p, const char *server)
{
	char node[NODE_NAME_MAX];
	struct promoter_entry *e = xcalloc(1, sizeof(*e)), **at = &p->entries;
	const struct server_driver_events events = { on_write, on_judged, e };
	const struct primary_record *record = promoter_record(p, server);
	e->promoter = p;
	snprintf(e->name, sizeof(e->name), "%s", server);
	node_name(node, server);
	pool_path(e->wish_path, p->pool, "promote/%.200s", node);
	e->is_protected = record && !record->alone;
	e->admission = ADMISSION_PENDING;
	e->driver = server_driver_new(p->home.loop, p->home.leadership, record, &events);
	while (*at) at = &(*at)->next;
	*at = e;
	return e;
}

void promoter_plan(struct promoter *p, const struct server_driver_plan *plan,
		   enum nannies_view nannies)
{
	struct promoter_entry *e = find_entry(p, plan->settings.server);
	/* Do not create a driver while the primaries node is being written. A new driver would
	 * start from the server's record, but the write in flight may be deleting that record. */
	if (!e && primaries_node_is_writing(p->primaries_node)) {
		p->lacks_drivers = true;
		return;
	}
	if (!e) e = add_entry(p, plan->settings.server);
	e->is_named = true;
	server_driver_remember_past_term(e->driver,
					 primaries_node_records(p->primaries_node)->forgotten_term);
	server_driver_plan(e->driver, plan);
	if (plan->settings.mode == CASE_IN_FORCE) report_node_expect(p->report, e->name);
	hear(e, nannies);
}

void promoter_end(struct promoter *p)
{
	const struct primaries *records = primaries_node_records(p->primaries_node);
	drop_entries(p, true);
	report_node_start(p->report);
	if (primaries_node_is_writing(p->primaries_node)) return;
	for (uint32_t i = 0; i < records->count; i++)
		if (!find_entry(p, records->records[i].server))
			primaries_node_change(p->primaries_node, records->records[i].server, NULL);
}

json_t *promoter_reports(const struct promoter *p)
{
	return report_node_servers(p->report);
}

const char *promoter_problem(const struct promoter *p)
{
	return primaries_node_problem(p->primaries_node);
}

/* --- life ---------------------------------------------------------------------------------- */

struct promoter *promoter_new(const struct primaries_node_home *home, struct mirror *mirror,
			      const char *pool, const struct promoter_events *events)
{
	struct promoter *p = xcalloc(1, sizeof(*p));
	const struct primaries_node_events primaries_node_events = { on_taken, on_written, on_lost,
								     p };
	p->home = *home;
	p->events = *events;
	p->mirror = mirror;
	p->pool = xstrdup(pool);
	p->primaries_node = primaries_node_new(home, pool, &primaries_node_events);
	p->report = report_node_new(home->loop, home->store, pool);
	return p;
}

void promoter_stop(struct promoter *p)
{
	drop_entries(p, false);
	primaries_node_close(p->primaries_node);
	report_node_stop(p->report);
}

void promoter_free(struct promoter **promoter)
{
	struct promoter *p = *promoter;
	if (!p) return;
	promoter_stop(p);
	primaries_node_free(&p->primaries_node);
	report_node_free(&p->report);
	free(p->pool);
	free(p);
	*promoter = NULL;
}
