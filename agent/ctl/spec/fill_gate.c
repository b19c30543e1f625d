#include "agent/ctl/spec/fill_gate.h"

#include "agent/ctl/repair/sample.h"
#include "agent/ctl/spec/spec_change.h"
#include "agent/view/out.h"
#include "common/base/clock.h"
#include "common/proto/store_access.h"

enum { ASK_US = 20000, ASKS_MAX = 150 };

static enum ctl_exit filling_text(void *is_filling, const struct pool_view *now,
				  struct scratch *text_out)
{
	const struct edit edit = { .op = *(const bool *)is_filling ? EDIT_SET : EDIT_REMOVE,
				   .path = { { .key = "filling" } },
				   .depth = 1,
				   .value = json_true() };
	return spec_change_edits(now, &edit, 1, text_out);
}

static enum ctl_exit pool_set_filling(struct ctl *c, const char *pool, bool is_filling)
{
	const struct spec_change change = { .pool = pool,
					    .fn = filling_text,
					    .ctx = &is_filling,
					    .done = is_filling ? "not read while it is being filled"
							       : "filled, and read again",
					    .wait = true,
					    .is_quiet = true };
	return spec_change(c, &change);
}

/* Tell the node's proxy to refuse or allow reads, and wait until the proxy has switched. Returns
 * false if the node has no proxy, or if the proxy does not switch in time. */
static bool node_set_filling(struct racks *r, const struct rack_node *n, bool is_filling)
{
	bool was_filling;
	const char *words = is_filling ? STORE_ACCESS_FILL_BEGIN : STORE_ACCESS_FILL_END;
	for (unsigned i = 0; i < ASKS_MAX && rack_node_tell(r, n, words, &was_filling); i++) {
		if (was_filling == is_filling) return true;
		clock_sleep_us(ASK_US);
	}
	return false;
}

static enum ctl_exit rack_close(struct ctl *c, struct racks_source *s, const struct rack *rack,
				enum fill_sample which, json_t *names_out)
{
	bool is_closed = rack->pool->filling;
	for (const struct rack_node *n = rack->nodes; n < rack->nodes + rack->pool->server_count;
	     n++) {
		if (!node_needs_filling(n) ||
		    (n->sampled < SAMPLE_ENOUGH) != (which == FILL_SMALL_SAMPLES))
			continue;
		if (!is_closed && s->config == NULL) {
			const enum ctl_exit e = pool_set_filling(c, rack->pool->name, true);
			if (e != CTL_OK) return e;
			is_closed = true;
		}
		if (is_closed || node_set_filling(&s->racks, n, true)) {
			out_note(
			    "%s is missing most of its keys: it is not read until it is filled",
			    n->name);
			json_array_append_new(names_out, json_string(n->name));
		} else if (s->config->dynomite != NULL) {
			out_note("note: %s is missing most of its keys, and no Twinring proxy "
				 "serves it. Keep it from being read until the repair has ended",
				 n->name);
		} else {
			out_note(
			    "warning: %s is missing most of its keys, yet proxies read it. Give "
			    "pool '%s' `filling: true` in their files until the repair has ended",
			    n->name, rack->pool->name);
		}
	}
	return CTL_OK;
}

static bool has_node(const struct rack *rack, bool (*is_such)(const struct rack_node *))
{
	for (uint32_t i = 0; i < rack->pool->server_count; i++)
		if (is_such(&rack->nodes[i])) return true;
	return false;
}

/* True if the rack must stay readable so that reads can reach a quorum. After a rolling restart,
 * many racks of one site (data center) may be missing keys. Blocking all of those racks would leave
 * too few for a quorum. It is safe to read from them: they restarted at different times, so each is
 * missing different keys, and every key is still on a quorum of the racks.
 *
 * The result is true if writes need a quorum, and the racks with missing keys number at least two
 * and make up at least half of the site. But it is always false for a rack with a nearly empty
 * node. */
static bool is_needed_for_quorum(const struct racks *r, const struct rack *rack)
{
	uint32_t all = 0, needy = 0;
	for (const struct rack *other = r->items; other < r->items + r->count; other++) {
		if (!racks_share_site(rack, other)) continue;
		all++;
		needy += has_node(other, node_needs_filling);
	}
	return r->writes_need_quorum && needy > 1 && 2 * needy >= all &&
	       !has_node(rack, node_is_nearly_empty);
}

enum ctl_exit fill_gate_close(struct ctl *c, struct racks_source *s, uint32_t first,
			      enum fill_sample which, json_t *names_out)
{
	enum ctl_exit e = CTL_OK;
	for (uint32_t i = first; i < s->racks.count && e == CTL_OK; i++)
		if (first > 0 || !is_needed_for_quorum(&s->racks, &s->racks.items[i]))
			e = rack_close(c, s, &s->racks.items[i], which, names_out);
	return e;
}

static enum ctl_exit rack_open(struct ctl *c, struct racks_source *s, const struct rack *rack)
{
	bool was_closed = rack->pool->filling;
	for (const struct rack_node *n = rack->nodes; n < rack->nodes + rack->pool->server_count;
	     n++) {
		bool is_filling = false;
		was_closed |= node_needs_filling(n);
		if (!rack_node_tell(&s->racks, n, STORE_ACCESS_OPEN, &is_filling) || !is_filling)
			continue;
		if (node_set_filling(&s->racks, n, false)) out_note("%s is read again", n->name);
		else
			out_note("warning: %s is filled, but answers no reads: is it in standby?",
				 n->name);
	}
	if (s->config != NULL && rack->pool->filling)
		out_note("pool '%s' is filled: take `filling` out of the proxies' files",
			 rack->pool->name);
	return s->config == NULL && was_closed ? pool_set_filling(c, rack->pool->name, false)
					       : CTL_OK;
}

enum ctl_exit fill_gate_open(struct ctl *c, struct racks_source *s, uint32_t first)
{
	enum ctl_exit e = CTL_OK;
	for (uint32_t i = first; i < s->racks.count && e == CTL_OK; i++)
		e = rack_open(c, s, &s->racks.items[i]);
	return e;
}
