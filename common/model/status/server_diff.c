#include "common/model/status/server_diff.h"

#include "common/model/pool/pool_text.h"
#include "common/model/pool/replication.h"
#include "common/model/pool/server_index.h"

enum { NAMES_SHOWN = 6 };

/* clang-format off */
#define SELF struct listed_server
static const struct schema listed_server_schema = SCHEMA(
	MEMBER(server), MEMBER(address), MEMBER(weight), MEMBER(replicas, .if_empty = OMITTED));
#undef SELF

#define SELF struct weight_change
static const struct schema weight_change_schema = SCHEMA(MEMBER(server), MEMBER(from), MEMBER(to));
#undef SELF

#define SELF struct address_change
static const struct schema address_change_schema = SCHEMA(MEMBER(server), MEMBER(from), MEMBER(to));
#undef SELF

#define SELF struct server_diff
const struct schema server_diff_schema = SCHEMA(
	MEMBER_LIST_OF(added, listed_server),
	MEMBER_LIST_OF(removed, listed_server),
	MEMBER_LIST_OF(reweighted, weight_change),
	MEMBER_LIST_OF(moved, address_change),
	MEMBER_LIST_OF(instances, address_change, .key = "copies", .if_empty = OMITTED),
	MEMBER(returning, ONLY_IF(has_returning)));
#undef SELF
/* clang-format on */

const char *server_address(struct arena *a, const struct server_spec *s)
{
	struct scratch text = { 0 };
	pool_text_address(s, &text);
	return arena_take(a, &text);
}

/* "10.0.1.1:6379 a, 10.0.2.1:6379", from the instance `first` on. */
static const char *instances_text(struct arena *a, const struct server_spec *s, uint32_t first)
{
	struct scratch text = { 0 };
	for (uint32_t i = first; i < server_instance_count(s); i++) {
		const struct replica_spec instance = server_instance_at(s, i);
		if (i > first) scratch_printf(&text, ", ");
		replica_spec_print(&instance, &text);
	}
	return arena_take(a, &text);
}

static void add_server(struct arena *a, const struct server_spec *s, struct listed_servers *list)
{
	*array_add(a, list) =
	    (struct listed_server){ arena_text(a, s->ring_name), server_address(a, s), s->weight,
				    instances_text(a, s, 1) };
}

static void compare_server(struct arena *a, const struct server_spec *from,
			   const struct server_spec *to, struct server_diff *diff)
{
	if (from->weight != to->weight)
		*array_add(a, &diff->reweighted) =
		    (struct weight_change){ arena_text(a, to->ring_name), from->weight,
					    to->weight };
	if (!servers_share_address(from, to))
		*array_add(a, &diff->moved) =
		    (struct address_change){ arena_text(a, to->ring_name), server_address(a, from),
					     server_address(a, to) };
	else if (!server_instances_equal(from, to))
		*array_add(a, &diff->instances) =
		    (struct address_change){ arena_text(a, to->ring_name),
					     instances_text(a, from, 0), instances_text(a, to, 0) };
}

struct server_diff *server_diff_of(struct arena *a, const struct pool_spec *from,
				   const struct pool_spec *to)
{
	struct server_diff *diff = arena_new(a, struct server_diff);
	const struct server_index before = server_index_of(a, from), after = server_index_of(a, to);
	for (uint32_t i = 0; i < to->server_count; i++) {
		const struct server_spec *s = &to->servers[i];
		const struct server_spec *old = server_index_find(&before, s->ring_name);
		if (old != NULL) compare_server(a, old, s, diff);
		else add_server(a, s, &diff->added);
	}
	for (uint32_t i = 0; i < from->server_count; i++)
		if (server_index_find(&after, from->servers[i].ring_name) == NULL)
			add_server(a, &from->servers[i], &diff->removed);
	return diff;
}

bool server_diff_is_empty(const struct server_diff *diff)
{
	return diff->added.count == 0 && diff->removed.count == 0 && diff->reweighted.count == 0 &&
	       diff->moved.count == 0 && diff->instances.count == 0;
}

static void add_names(struct arena *a, const char *sign, struct listed_servers servers,
		      struct texts *parts)
{
	struct texts names = { 0 };
	array_each (s, servers) texts_add(a, &names, s->server);
	if (names.count > 0)
		texts_printf(a, parts, "%s %s", sign, texts_join(a, names, ", ", NAMES_SHOWN));
}

const char *server_diff_text(struct arena *a, const struct server_diff *diff)
{
	static const struct server_diff none = { 0 };
	struct texts parts = { 0 };
	if (diff == NULL) diff = &none;
	add_names(a, "+", diff->added, &parts);
	add_names(a, "-", diff->removed, &parts);
	array_each (s, diff->moved)
		texts_printf(a, &parts, "%s %s -> %s", s->server, s->from, s->to);
	array_each (s, diff->reweighted)
		texts_printf(a, &parts, "%s weight %lld -> %lld", s->server, (long long)s->from,
			     (long long)s->to);
	array_each (s, diff->instances)
		texts_printf(a, &parts, "%s has the instances %s", s->server, s->to);
	if (diff->returning.count > 0)
		texts_printf(a, &parts, "back in the ring: %s",
			     texts_join(a, diff->returning, ", ", NAMES_SHOWN));
	return text_or(texts_join(a, parts, "; ", SIZE_MAX), "keys are placed by other rules");
}

struct texts server_diff_other_lines(struct arena *a, const struct server_diff *diff)
{
	struct texts out = { 0 };
	array_each (s, diff->removed) texts_printf(a, &out, "- %s %s", s->server, s->address);
	array_each (s, diff->reweighted)
		texts_printf(a, &out, "~ %s weight %lld -> %lld", s->server, (long long)s->from,
			     (long long)s->to);
	array_each (s, diff->moved)
		texts_printf(a, &out, "~ %s %s -> %s", s->server, s->from, s->to);
	array_each (s, diff->instances)
		texts_printf(a, &out, "~ %s copies %s -> %s", s->server, s->from, s->to);
	return out;
}
