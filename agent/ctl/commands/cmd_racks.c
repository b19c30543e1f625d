/* cmd_racks.c - twinringctl copies: compares and repairs the data in racks. */
#include <stdlib.h>
#include <string.h>

#include "agent/ctl/args.h"
#include "agent/ctl/commands/commands.h"
#include "agent/ctl/racks_source.h"
#include "agent/ctl/repair/hints.h"
#include "agent/ctl/repair/sample.h"
#include "agent/ctl/repair/sweep.h"
#include "agent/ctl/spec/fill_gate.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/model/pool/advice.h"

enum {
	KEYS_PER_S = 20000,
	EXAMPLES = 10,
	SETTLE_MIN_MS = 100,
	SETTLE_COMPARE_MS = 1000,
	SETTLE_UNBOUNDED_MS = 5000, /* the assumed time of a write if the pool has no timeout */
	PROGRESS_US = 1000000,
	IDLE_PASSES_MAX = 3, /* give up after this many passes in a row that repair nothing */
};

struct racks_job {
	struct ctl *ctl;
	const struct args *args;
	struct racks_source source;
	struct racks *racks;
	struct sweep_plan plan;
	struct sweep_tally tally; /* the counts of the latest pass */
	uint32_t pass;
	uint64_t repaired; /* keys repaired in all finished passes */
	uint64_t began_us, told_us;
	json_t *filled; /* the names of the nodes that are being filled */
	json_t *losses; /* the losses that tell_losses() has printed, or NULL */
};

/* --- progress and results ------------------------------------------------------------------ */

static void tell_progress(void *ctx)
{
	struct racks_job *j = ctx;
	const struct sweep_tally *t = &j->tally;
	if (j->pass == 0 || clock_now_us() - j->told_us < PROGRESS_US) return;
	j->told_us = clock_now_us();
	char *pass = j->plan.repairs || j->plan.names_only_undecided
			 ? xasprintf("pass %u: ", j->pass)
			 : xstrdup("");
	char *repaired = j->plan.repairs
			     ? xasprintf(", %llu repaired", (unsigned long long)t->repaired)
			     : xstrdup("");
	out_note("%s%llu of about %llu keys checked, %llu differ%s, %llu wait for a second check",
		 pass, (unsigned long long)t->keys,
		 (unsigned long long)(t->keys > t->expected ? t->keys : t->expected),
		 (unsigned long long)t->differ, repaired, (unsigned long long)t->waiting);
	free(pass);
	free(repaired);
}

static bool job_goes_on(void *ctx)
{
	tell_progress(ctx);
	return !follow_is_stopped();
}

static bool job_may_write(void *ctx)
{
	struct racks_job *j = ctx;
	return racks_source_is_current(j->ctl, &j->source);
}

static json_t *rack_json(const struct rack *rack, const struct rack_tally *t)
{
	json_t *doc =
	    json_pack("{s:s, s:s, s:I, s:I}", "rack", rack->name, "pool", rack->pool->name, "keys",
		      (json_int_t)t->keys, "misplaced", (json_int_t)t->misplaced);
	for (enum rack_difference d = DIFFERENCE_MISSING; d < DIFFERENCE_MAX; d++)
		json_object_set_new(doc, difference_name(d),
				    json_integer((json_int_t)t->differences[d]));
	return doc;
}

static void print_json(const struct racks_job *j, bool is_complete)
{
	const struct sweep_tally *t = &j->tally;
	json_t *racks = json_array();
	for (uint32_t i = 0; i < j->racks->count; i++)
		json_array_append_new(racks, rack_json(&j->racks->items[i], &t->racks[i]));
	json_t *doc = json_pack(
	    "{s:I, s:I, s:I, s:b, s:s, s:o, s:O, s:f}", "keys", (json_int_t)t->keys, "differ",
	    (json_int_t)(t->differ - t->repaired), "changing", (json_int_t)t->changing, "complete",
	    is_complete, "from", j->racks->items[0].name, "racks", racks, "examples", t->examples,
	    "seconds", (double)(clock_now_us() - j->began_us) / 1e6);
	if (j->plan.rule == REPAIR_BY_KEY) json_object_set_new(doc, "from", json_null());
	if (j->plan.rule != REPAIR_FROM_FIRST)
		json_object_set_new(doc, "undecided", json_integer((json_int_t)t->undecided));
	if (j->losses != NULL) json_object_set(doc, "losses", j->losses);
	if (j->plan.repairs) {
		json_object_set_new(doc, "repaired", json_integer((json_int_t)j->repaired));
		json_object_set_new(doc, "passes", json_integer(j->pass));
		json_object_set(doc, "filled", j->filled);
	}
	out_json(doc);
}

static void print_racks(const struct racks_job *j)
{
	static const char *const headings[] = { "RACK",	       "KEYS",	    "MISSING",	"EXTRA",
						"OTHER VALUE", "OTHER TTL", "MISPLACED" };
	struct table table;
	table_begin(&table, headings, 7);
	for (uint32_t i = 0; i < j->racks->count; i++) {
		const struct rack_tally *t = &j->tally.racks[i];
		table_text(&table, j->racks->items[i].name);
		table_printf(&table, "%llu", (unsigned long long)t->keys);
		for (enum rack_difference d = DIFFERENCE_MISSING; d < DIFFERENCE_MAX; d++) {
			if (i == 0) table_text(&table, "-");
			else table_printf(&table, "%llu", (unsigned long long)t->differences[d]);
		}
		table_printf(&table, "%llu", (unsigned long long)t->misplaced);
	}
	table_print(&table, "no racks");
}

/* Print what the repair would overwrite or delete. With --json the lines go to stderr, because the
 * JSON document is printed only after the repair. */
static void tell_losses(struct racks_job *j)
{
	FILE *to = j->ctl->json ? stderr : stdout;
	j->losses = json_array();
	for (uint32_t i = 0; i < j->racks->count; i++) {
		const struct rack_tally *t = &j->tally.racks[i];
		const char *rack = j->racks->items[i].name;
		const json_t *key;
		size_t k;
		json_array_append_new(
		    j->losses, json_pack("{s:s, s:I, s:I, s:I, s:O}", "rack", rack, "replaced",
					 (json_int_t)t->replaced, "deleted", (json_int_t)t->deleted,
					 "added", (json_int_t)t->added, "examples", t->lost));
		char *name = xstrdup(rack);
		text_make_printable(name);
		fprintf(to, "rack %s: the repair replaces %llu keys, deletes %llu, and adds %llu",
			name, (unsigned long long)t->replaced, (unsigned long long)t->deleted,
			(unsigned long long)t->added);
		json_array_foreach (t->lost, k, key)
			fprintf(to, "%s%s", k == 0 ? "; it loses its value of " : ", ",
				json_string_value(key));
		fputs(k < t->replaced + t->deleted && k > 0 ? ", ...\n" : "\n", to);
		free(name);
	}
	fflush(to);
}

static void print_result(const struct racks_job *j, bool is_complete)
{
	const struct sweep_tally *t = &j->tally;
	const json_t *example;
	size_t i;
	if (j->ctl->json) {
		print_json(j, is_complete);
		return;
	}
	if (!is_complete) return;
	if (!j->plan.repairs) print_racks(j);
	json_array_foreach (t->examples, i, example)
		out_line("%s in rack %s: %s", out_string(example, "key"),
			 out_string(example, "rack"), out_string(example, "why"));
	if (!j->plan.repairs && t->changing > 0)
		out_line("%llu of the keys that differ changed while they were compared",
			 (unsigned long long)t->changing);
	if (t->undecided > 0)
		out_line("%llu keys %s", (unsigned long long)t->undecided,
			 j->plan.rule == REPAIR_BY_KEY
			     ? "cannot be decided, and are left as they are"
			     : "need --lose-keys");
	if (j->plan.repairs && j->plan.rule == REPAIR_BY_KEY)
		out_line("%llu keys repaired", (unsigned long long)j->repaired);
	else if (j->plan.repairs)
		out_line("%llu keys repaired from rack %s", (unsigned long long)j->repaired,
			 j->racks->items[0].name);
	out_line("%llu keys differ, of %llu", (unsigned long long)(t->differ - t->repaired),
		 (unsigned long long)t->keys);
}

/* --- setting up ---------------------------------------------------------------------------- */

static bool option_number(const struct args *a, const char *name, uint32_t least, uint32_t most,
			  uint32_t *number)
{
	const char *text = args_option(a, name);
	char *what = xasprintf("--%s", name);
	const bool is_good = text == NULL || args_number(what, text, least, most, number);
	free(what);
	return is_good;
}

static bool rack_named(const struct racks_job *j, const char *name, uint32_t *index_out)
{
	struct scratch all = { 0 };
	*index_out = racks_find(j->racks, name, j->source.site);
	if (*index_out < j->racks->count) return true;
	for (uint32_t i = 0; i < j->racks->count; i++)
		scratch_printf(&all, "%s%s", i > 0 ? ", " : "", j->racks->items[i].name);
	ctl_say("'%s' is not one of the racks: %.*s", name, (int)all.n, all.p);
	scratch_fini(&all);
	return false;
}

/* Put the rack named by --from first in the list. If --to is given, keep only that first rack and
 * the racks listed in --to. */
static bool choose_racks(struct racks_job *j, const char *from, const char *to)
{
	bool stays[RACKS_MAX] = { true }, is_good = true;
	uint32_t index = 0;
	if (from != NULL && !rack_named(j, from, &index)) return false;
	racks_put_first(j->racks, index);
	if (to == NULL) return true;
	char *list = xstrdup(to);
	for (char *rest = list; is_good && rest != NULL;) {
		is_good = rack_named(j, strsep(&rest, ","), &index);
		if (is_good && index == 0)
			ctl_say("--to names the rack that the others are compared with");
		is_good = is_good && index > 0;
		if (is_good) stays[index] = true;
	}
	free(list);
	for (uint32_t i = j->racks->count; is_good && i-- > 0;)
		if (!stays[i]) racks_remove(j->racks, i);
	return is_good;
}

/* The longest time for which a write can be in flight: the longest timeout of the racks' pools. */
static uint32_t longest_timeout_ms(const struct racks *r)
{
	uint32_t longest = SETTLE_MIN_MS;
	for (uint32_t i = 0; i < r->count; i++) {
		const uint32_t ms = r->items[i].pool->timeout_ms;
		const uint32_t bound = ms != 0 ? ms : SETTLE_UNBOUNDED_MS;
		if (bound > longest) longest = bound;
	}
	return longest;
}

static enum ctl_exit job_failed(const struct racks_job *j)
{
	if (links_failed(&j->racks->links)) ctl_say("%s", j->racks->links.why);
	else ctl_say("stopped before the end");
	return CTL_FAILED;
}

static enum ctl_exit job_begin(struct racks_job *j, struct ctl *c, const struct args *a,
			       bool repairs)
{
	uint32_t store_port = 0, bytes_per_s = 0, settle_ms = 0;
	*j = (struct racks_job){ .ctl = c,
				 .args = a,
				 .racks = &j->source.racks,
				 .plan = { .repairs = repairs,
					   .keys_per_s = KEYS_PER_S,
					   .tolerance_ms = SWEEP_TOLERANCE_MS,
					   .examples_max = EXAMPLES,
					   .goes_on = job_goes_on,
					   .may_write = job_may_write,
					   .ctx = j },
				 .began_us = clock_now_us(),
				 .filled = json_array() };
	if (!option_number(a, "store-port", 1, PORT_MAX, &store_port) ||
	    !option_number(a, "keys-per-s", 0, NUMBER_MAX, &j->plan.keys_per_s) ||
	    !option_number(a, "bytes-per-s", 0, UINT32_MAX, &bytes_per_s) ||
	    !option_number(a, "ttl-tolerance-ms", SETTLE_MIN_MS, NUMBER_MAX,
			   &j->plan.tolerance_ms) ||
	    !option_number(a, "settle-ms", SETTLE_MIN_MS, NUMBER_MAX, &settle_ms) ||
	    !option_number(a, "examples", 0, NUMBER_MAX, &j->plan.examples_max))
		return CTL_USAGE;
	const enum ctl_exit e =
	    racks_source_open(c, a->count > 0 ? a->operands[0] : NULL, args_option(a, "route"),
			      (uint16_t)store_port, &j->source);
	if (e != CTL_OK) return e;
	const uint32_t all_racks = j->racks->count;
	if (!choose_racks(j, args_option(a, "from"), args_option(a, "to"))) return CTL_USAGE;
	j->plan.clears_hints = j->racks->count == all_racks;
	j->plan.ops = sweep_ops(j->racks);
	j->plan.settle_ms = longest_timeout_ms(j->racks);
	if (!repairs && j->plan.settle_ms > SETTLE_COMPARE_MS)
		j->plan.settle_ms = SETTLE_COMPARE_MS;
	if (settle_ms != 0) j->plan.settle_ms = settle_ms;
	j->racks->links.bytes_per_s = bytes_per_s;
	j->racks->links.on_turn = tell_progress;
	j->racks->links.ctx = j;
	if (job_may_write(j) && racks_connect(j->racks)) return CTL_OK;
	job_failed(j);
	if (j->racks->count > 2)
		out_note("note: --to names the racks to work on, and leaves out the others");
	return CTL_FAILED;
}

static bool job_pass(struct racks_job *j)
{
	sweep_tally_fini(&j->tally);
	j->pass++;
	j->told_us = clock_now_us();
	const bool is_complete = sweep_run(j->racks, &j->plan, &j->tally);
	j->repaired += j->tally.repaired;
	j->source.checked_us = 0;
	return is_complete && job_may_write(j);
}

static void job_fini(struct racks_job *j)
{
	sweep_tally_fini(&j->tally);
	json_decref(j->filled);
	json_decref(j->losses);
	racks_source_fini(&j->source);
}

/* --- compare ------------------------------------------------------------------------------- */

static enum ctl_exit compare_run(struct ctl *c, const struct args *a)
{
	struct racks_job j;
	enum ctl_exit e = job_begin(&j, c, a, false);
	if (e == CTL_OK) {
		const bool is_complete = job_pass(&j);
		print_result(&j, is_complete);
		if (!is_complete) e = job_failed(&j);
		else if (j.tally.differ > 0 && args_option(a, "check") != NULL) e = CTL_FAILED;
	}
	job_fini(&j);
	return e;
}

/* --- repair -------------------------------------------------------------------------------- */

/* Returns false, and prints why, if a node of the source rack is nearly empty or not filled yet. A
 * repair would assume that clients have deleted the node's missing keys, and delete them from all
 * other racks. */
static bool source_is_fit(const struct racks_job *j)
{
	const struct rack *source = j->racks->items;
	uint64_t given = 0; /* how many of the source's keys were looked up in other racks */
	for (const struct rack *r = source + 1; r < source + j->racks->count; r++)
		for (uint32_t i = 0; i < r->pool->server_count; i++) given += r->nodes[i].sampled;
	for (const struct rack_node *n = source->nodes;
	     n < source->nodes + source->pool->server_count; n++) {
		const bool is_empty =
		    node_is_nearly_empty(n) && (n->sampled >= SAMPLE_ENOUGH || given == 0);
		if (is_empty)
			ctl_say("%s is missing %llu of %llu keys sampled from the other racks",
				n->name, (unsigned long long)n->lacking,
				(unsigned long long)n->sampled);
		else if (n->link->is_filling || source->pool->filling)
			ctl_say("%s is in standby, or not filled yet", n->name);
		else continue;
		ctl_say("a repair from rack %s would make the other racks lose every key that this "
			"rack lacks, so nothing was changed; if that is meant, add --lose-keys",
			source->name);
		return false;
	}
	return true;
}

/* Sleep for `ms`. Returns false after Ctrl-C. */
static bool pause_ms(uint32_t ms)
{
	const uint64_t until_us = clock_now_us() + ms * 1000ULL;
	while (!follow_is_stopped() && clock_now_us() < until_us) clock_sleep_us(20000);
	return !follow_is_stopped();
}

/* Repeat the pass until no repairable key differs, or until several passes in a row repair
 * nothing. */
static bool repair_passes(struct racks_job *j)
{
	for (unsigned idle = 0; idle < IDLE_PASSES_MAX;) {
		if (!job_pass(j)) return false;
		if (j->tally.differ == j->tally.undecided) break;
		out_note("pass %u: %llu keys differed, %llu are repaired", j->pass,
			 (unsigned long long)j->tally.differ,
			 (unsigned long long)j->tally.repaired);
		idle = j->tally.repaired == 0 ? idle + 1 : 0;
		if (j->tally.hasty > 0 && !pause_ms(j->plan.settle_ms)) return false;
	}
	return true;
}

/* Run a read-only pass, and print what the repair would overwrite or delete. With --from, a value
 * of the source may be contradicted by a majority of the racks, or by a hint (a record of a missed
 * write). The repair is then allowed only if `lose_keys` is set. */
static enum ctl_exit count_losses(struct racks_job *j, bool lose_keys)
{
	const struct sweep_plan plan = j->plan;
	const json_t *example;
	size_t i;
	j->plan.repairs = false;
	j->plan.names_only_undecided = true;
	if (plan.settle_ms > SETTLE_COMPARE_MS) j->plan.settle_ms = SETTLE_COMPARE_MS;
	const bool is_complete = job_pass(j);
	j->plan = plan;
	if (lose_keys) j->plan.rule = REPAIR_FROM_FIRST;
	if (!is_complete) {
		print_result(j, false);
		return job_failed(j);
	}
	tell_losses(j);
	if (j->tally.undecided == 0 || plan.rule == REPAIR_BY_KEY) return CTL_OK;
	json_array_foreach (j->tally.examples, i, example)
		ctl_say("%s: %s", out_string(example, "key"), out_string(example, "why"));
	ctl_say("a repair from rack %s changes or deletes %llu keys, although a majority of racks "
		"or a record of a missed write contradicts this rack",
		j->racks->items[0].name, (unsigned long long)j->tally.undecided);
	if (lose_keys) return CTL_OK;
	ctl_say("no key was changed. Without --from each key is decided separately; if this rack "
		"is right anyway, add --lose-keys");
	return CTL_REFUSED;
}

/* Suggest a repair with --from. The suggested command keeps the user's operand, --route and
 * --store-port. */
static void advise_source(const struct racks_job *j)
{
	static const char *const kept[] = { "route", "store-port" };
	struct scratch words = { 0 };
	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
		const char *value = args_option(j->args, kept[i]);
		if (value == NULL) continue;
		scratch_printf(&words, " --%s ", kept[i]);
		advice_put_word(slice_of(value), &words);
	}
	if (j->args->count > 0) {
		scratch_printf(&words, j->args->operands[0][0] == '-' ? " -- " : " ");
		advice_put_word(slice_of(j->args->operands[0]), &words);
	}
	scratch_put(&words, "", 1);
	ctl_say("%s", ADVISE(CHOOSE_RACK, .options = words.p));
	scratch_fini(&words);
}

static void say_why_unequal(const struct racks_job *j)
{
	if (j->tally.differ > j->tally.undecided)
		ctl_say("some keys cannot be repaired. If they keep changing, stop their writers "
			"for a moment, and repair again");
	else if (j->plan.rule == REPAIR_BY_KEY && j->plan.scope == SWEEP_REPORTED) advise_source(j);
	else if (j->plan.rule == REPAIR_BY_KEY)
		ctl_say("rewrite the remaining keys, or name the rack with the correct values: "
			"--from RACK");
	else ctl_say("the keys that are left need --lose-keys");
}

static enum ctl_exit warn_of_unread(const struct racks_job *j, enum ctl_exit e)
{
	if (json_array_size(j->filled) > 0)
		out_note(
		    "note: the nodes that were being filled stay unread until a repair succeeds");
	return e;
}

static enum ctl_exit repair(struct racks_job *j, bool lose_keys)
{
	const bool has_source = j->plan.rule != REPAIR_BY_KEY;
	const bool is_whole = j->plan.scope == SWEEP_ALL;
	if (has_source && !lose_keys && !source_is_fit(j)) return CTL_REFUSED;
	follow_begin();
	enum ctl_exit e =
	    fill_gate_close(j->ctl, &j->source, has_source, FILL_LARGE_SAMPLES, j->filled);
	if (e == CTL_OK && (has_source || !is_whole)) e = count_losses(j, lose_keys);
	if (e == CTL_OK && has_source)
		e = fill_gate_close(j->ctl, &j->source, 1, FILL_SMALL_SAMPLES, j->filled);
	if (e != CTL_OK) return warn_of_unread(j, e);
	const bool is_complete =
	    repair_passes(j) && (!j->plan.clears_hints || hints_clear_flags(j->racks));
	const bool is_equal = is_complete && j->tally.differ == 0;
	if (is_equal && is_whole) e = fill_gate_open(j->ctl, &j->source, has_source);
	print_result(j, is_complete);
	if (!is_complete) job_failed(j);
	else if (!is_equal) say_why_unequal(j);
	if (!is_equal) return warn_of_unread(j, CTL_FAILED);
	if (!j->plan.clears_hints && (!is_whole || j->racks->flagged != 0))
		out_note("note: reports and flags stay until a repair has seen all racks");
	if (!j->plan.clears_hints || j->racks->flagged == 0) return e;
	ctl_say("a rack has missed more writes meanwhile, and its flag stays: repair again");
	return CTL_FAILED;
}

static bool choose_rule(struct racks_job *j, bool has_source)
{
	j->plan.rule = has_source ? REPAIR_SPARE_MAJORITY : REPAIR_BY_KEY;
	j->plan.scope = args_option(j->args, "reported") != NULL ? SWEEP_REPORTED : SWEEP_ALL;
	/* Sample the keys to find nodes that have lost their data. Skip that with --reported, which
	 * must read only the reported keys. */
	return j->plan.scope == SWEEP_REPORTED ||
	       sample_racks(j->racks, j->plan.ops,
			    has_source ? SAMPLE_WITH_FIRST : SAMPLE_ALL_PAIRS);
}

static enum ctl_exit repair_run(struct ctl *c, const struct args *a)
{
	struct racks_job j;
	const bool has_source = args_option(a, "from") != NULL;
	if (!has_source && lose_keys_given(a)) {
		ctl_say("--lose-keys needs the rack whose keys are right: --from RACK");
		return CTL_USAGE;
	}
	enum ctl_exit e = job_begin(&j, c, a, !c->dry_run);
	if (e == CTL_OK && !choose_rule(&j, has_source)) e = job_failed(&j);
	if (e == CTL_OK && j.plan.scope == SWEEP_REPORTED && !racks_have_hints(j.racks)) {
		ctl_say("only Redis racks have reports: repair memcached without --reported");
		e = CTL_USAGE;
	}
	if (e == CTL_OK && !c->dry_run) {
		e = repair(&j, lose_keys_given(a));
	} else if (e == CTL_OK) {
		const bool is_complete = job_pass(&j);
		if (is_complete) tell_losses(&j);
		print_result(&j, is_complete);
		if (!is_complete) e = job_failed(&j);
	}
	job_fini(&j);
	return e;
}

/* clang-format off */
#define COPIES_OPTIONS \
	{ "to", 0, "RACKS", "limit the work to these other racks: RACK,RACK" }, \
	{ "keys-per-s", 0, "N", "check this many keys per second; default 20000; 0: no limit" }, \
	{ "bytes-per-s", 0, "N", "read and write this many bytes per second; default: no limit" }, \
	{ "ttl-tolerance-ms", 0, "MS", "how far the expiry times of a key may differ; default 2000" }, \
	{ "settle-ms", 0, "MS", "count a key only if it differs for this long; default: the " \
		"pools' timeout" }, \
	{ "examples", 0, "N", "list this many keys that differ; default 10" }, \
	{ "route", 0, "NAME", "the route above the racks, if FILE has several" }, \
	{ "store-port", 0, "PORT", "dyn_o_mite.yml: connect to the servers at this port, not their proxies" }, \
	{ NULL, 0, NULL, NULL }
/* clang-format on */

static const struct ctl_option compare_options[] = {
	{ "from", 0, "RACK", "compare the others with this rack; default: the file's own" },
	{ "check", 'c', NULL, "exit with 1 if a key differs" },
	COPIES_OPTIONS,
};

const struct ctl_command cmd_racks_compare = {
	.name = "copies compare",
	.operands = "[FILE|ROUTE]",
	.help = "count the keys that differ between racks",
	.more = "FILE is a dyn_o_mite.yml or a proxy's own file; ROUTE is a route in the tree.\n"
		"Values and TTLs are compared, and nothing is written. A rack is RACK or "
		"SITE/RACK.\n",
	.most = 1,
	.first = OPERAND_FILE,
	.options = compare_options,
	.run = compare_run,
};

static const struct ctl_option repair_options[] = {
	{ "reported", 0, NULL,
	  "repair only what healing has reported: single keys, or whole nodes" },
	{ "from", 0, "RACK", "the rack whose keys are right; default: decide key by key" },
	{ "lose-keys", 0, NULL,
	  "allow overwriting a majority, or copying from a nearly empty "
	  "rack" },
	COPIES_OPTIONS,
};

const struct ctl_command cmd_racks_repair = {
	.name = "copies repair",
	.operands = "[FILE|ROUTE]",
	.help = "make the racks identical, or fill an empty node",
	.more = "It copies and deletes keys until none differs. Clients may keep writing. A node\n"
		"that is missing most of its keys is not read until it is filled. --dry-run only "
		"shows\n"
		"what would be lost.\n",
	.most = 1,
	.first = OPERAND_FILE,
	.writes = true,
	.options = repair_options,
	.run = repair_run,
};
