/* {"from", "to", "change"}. The change between two valid topologies leads from one to the other.
 * Any other change is refused with a path, or gives a valid topology. */
#include <stdio.h>
#include <stdlib.h>

#include "common/model/topology_change.h"
#include "common/model/topology_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void must(bool holds, const char *what)
{
	if (holds) return;
	fprintf(stderr, "%s\n", what);
	abort();
}

static void check_any_change(const struct topology *base, const json_t *change)
{
	struct topology *t = NULL, *again = NULL;
	struct err_at at;
	if (topology_change_apply(base, change, &t, &at) != ERR_NONE) {
		must(t == NULL && at.where[0] == '$' && at.why[0] != '\0',
		     "refused without a path");
		return;
	}
	json_t *doc = topology_to_json(t);
	must(topology_from_json(doc, &again, &at) == ERR_NONE, at.why);
	json_decref(doc);
	topology_free(&again);
	topology_free(&t);
}

static void check_between(const struct topology *from, const struct topology *to)
{
	json_t *first = topology_to_json(from), *second = topology_to_json(to);
	json_t *change = topology_change_between(first, second);
	struct topology *t = NULL;
	struct err_at at;
	if (change != NULL) {
		must(topology_change_apply(from, change, &t, &at) == ERR_NONE, at.why);
		json_t *reached = topology_to_json(t);
		must(json_equal(reached, second), "the change leads elsewhere");
		json_decref(reached);
	}
	topology_free(&t);
	json_decref(change);
	json_decref(first);
	json_decref(second);
}

static struct topology *read_member(const json_t *doc, const char *name)
{
	struct topology *t = NULL;
	const json_t *member = json_object_get(doc, name);
	if (member != NULL) topology_from_json(member, &t, NULL);
	return t;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	json_t *doc = json_loadb((const char *)data, n, JSON_ALLOW_NUL, NULL);
	struct topology *from = read_member(doc, "from"), *to = read_member(doc, "to");
	const json_t *change = json_object_get(doc, "change");
	if (from != NULL && change != NULL) check_any_change(from, change);
	if (from != NULL && to != NULL) check_between(from, to);
	topology_free(&from);
	topology_free(&to);
	json_decref(doc);
	return 0;
}
