#include "agent/ctl/replica_losses.h"

#include <string.h>

#include "agent/view/out.h"

static long long number_in(const json_t *data, const char *key)
{
	return json_integer_value(json_object_get(data, key));
}

static bool is_set(const json_t *data, const char *key)
{
	return json_is_true(json_object_get(data, key));
}

static bool is_known(const json_t *data)
{
	return json_is_integer(json_object_get(data, "keys"));
}

/* Returns what the report says about the data of the instance at `address`, or NULL. */
static const json_t *data_of(const json_t *report, const char *address)
{
	const json_t *instance;
	size_t i;
	json_array_foreach (json_object_get(report, "copies"), i, instance)
		if (strcmp(out_string(instance, "address"), address) == 0)
			return json_object_get(instance, "data");
	return NULL;
}

/* How many more batches of writes the instance `a` has than `b`. Each instance counts these batches
 * in a key, its progress counter. Returns 0 if one instance has no counter, or if their terms
 * differ. */
static long long batches_ahead(const json_t *a, const json_t *b)
{
	if (number_in(a, "term") != number_in(b, "term") || number_in(a, "progress") == 0 ||
	    number_in(b, "progress") == 0)
		return 0;
	return number_in(a, "progress") - number_in(b, "progress");
}

static void print_instance(const json_t *report, const json_t *instance, struct scratch *out)
{
	const char *address = out_string(instance, "address"),
		   *newest = out_string(report, "newest");
	const json_t *data = json_object_get(instance, "data");
	const long long behind = batches_ahead(data_of(report, newest), data);
	scratch_printf(out, "  %s: ", address);
	if (!is_known(data))
		scratch_printf(out, "%s",
			       is_set(data, "loading") ? "is loading" : "does not answer");
	else if (number_in(data, "term") == 0)
		scratch_printf(out, "%lld keys, of no term", number_in(data, "keys"));
	else
		scratch_printf(out, "%lld keys, of term %lld", number_in(data, "keys"),
			       number_in(data, "term"));
	if (strcmp(address, newest) == 0) scratch_printf(out, "; it is the most up to date");
	if (behind > 0) scratch_printf(out, "; %lld batches of writes behind", behind);
	if (is_set(data, "may_have_more")) scratch_printf(out, "; it may have more");
	scratch_printf(out, "\n");
}

static bool may_have_more(const json_t *report, const json_t *data, const json_t *chosen)
{
	if (is_set(data, "may_have_more")) return true;
	if (chosen == data_of(report, out_string(report, "newest"))) return false;
	return !is_known(data) || number_in(data, "term") > number_in(chosen, "term") ||
	       (number_in(data, "term") == number_in(chosen, "term") &&
		batches_ahead(data, chosen) >= 0);
}

static void print_loss(const json_t *report, const json_t *chosen, struct scratch *out)
{
	const json_t *instance;
	size_t i;
	if (is_set(chosen, "has_every_write")) {
		scratch_printf(out, "It has every acknowledged write: none is lost\n");
		return;
	}
	scratch_printf(out, "These writes are lost:\n");
	json_array_foreach (json_object_get(report, "copies"), i, instance) {
		const json_t *data = json_object_get(instance, "data");
		if (data != chosen && may_have_more(report, data, chosen))
			scratch_printf(out, "  those that only %s has: it becomes a replica\n",
				       out_string(instance, "address"));
	}
	scratch_printf(out,
		       "  those that the old primary acknowledged, and that no instance has now\n");
}

void replica_losses_print(const char *pool, const char *server, const json_t *report,
			  const char *to, struct scratch *out)
{
	const json_t *instances = json_object_get(report, "copies"), *instance;
	const char *choice = to[0] != '\0' ? to : out_string(report, "newest");
	size_t i;
	if (*out_string(report, "primary") != '\0') {
		/* This primary may be dead: the report keeps naming a primary for up to 15 s after
		 * it has stopped answering. */
		scratch_printf(
		    out, "%s: %s has a primary%s\n", pool, server,
		    is_set(report, "protected")
			? ": a promotion now loses no write"
			: ", and is not protected. If that primary has stopped answering, "
			  "the writes that only it has are lost");
		return;
	}
	if (!json_object_get(json_array_get(instances, 0), "data")) {
		scratch_printf(out, "%s: %s: no coordinator has reported what the instances have\n",
			       pool, server);
		return;
	}
	scratch_printf(out, "%s: the instances of %s:\n", pool, server);
	json_array_foreach (instances, i, instance) print_instance(report, instance, out);
	json_array_foreach (instances, i, instance) {
		if (to[0] != '\0' || !is_set(json_object_get(instance, "data"), "loading"))
			continue;
		scratch_printf(out, "The coordinator chooses when %s has loaded its data\n",
			       out_string(instance, "address"));
		return;
	}
	if (!is_known(data_of(report, choice))) {
		scratch_printf(out, "%s be promoted now\n",
			       to[0] != '\0' ? "That instance cannot" : "No instance can");
		return;
	}
	scratch_printf(out, "%s becomes the primary. ", choice);
	print_loss(report, data_of(report, choice), out);
}
