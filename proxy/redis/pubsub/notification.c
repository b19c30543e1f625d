#include "proxy/redis/pubsub/notification.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/core/route.h"
#include "proxy/core/split_pools.h"

/* Returns the text after the first `separator`, or "" if there is none. */
static struct slice behind(struct slice text, char separator)
{
	const char *at = text.n > 0 ? memchr(text.p, separator, text.n) : NULL;
	if (at == NULL) return SLICE("");
	return (struct slice){ at + 1, text.n - (size_t)(at + 1 - text.p) };
}

bool notification_read(struct slice channel, struct slice text, struct notification *out)
{
	if (!slice_begins(channel, SLICE("__"))) return false;
	const struct slice name = behind(channel, ':');
	if (slice_begins(channel, SLICE("__keyspace@")) ||
	    slice_begins(channel, SLICE("__subkeyspace@")) ||
	    slice_begins(channel, SLICE("__subkeyspaceitem@")))
		*out = (struct notification){ .key = name, .event = text };
	else if (slice_begins(channel, SLICE("__keyevent@")))
		*out = (struct notification){ .key = text, .event = name };
	else if (slice_begins(channel, SLICE("__subkeyevent@"))) /* LENGTH:KEY|FIELDS */
		*out = (struct notification){ .key = behind(text, ':'), .event = name };
	else if (slice_begins(channel, SLICE("__subkeyspaceevent@"))) /* EVENT|KEY */
		*out = (struct notification){ .key = behind(name, '|'), .event = name };
	else return false;
	const struct slice number = behind(channel, '@');
	const char *end = memchr(number.p, '_', number.n);
	out->channel = channel;
	out->text = text;
	out->digits = (struct slice){ number.p, end ? (size_t)(end - number.p) : 0 };
	return slice_number(out->digits, &out->database);
}

/* A split pool keeps the number of its database. A pool that is still missing is taken for one. */
static bool keeps_number(const struct snapshot_view *view, const struct pool_spec *home,
			 const struct database_spec *d)
{
	const struct route *root = d->pool ? view_pool_root(view, d->pool) : NULL;
	if (root == NULL) return pool_is_single(home);
	return pool_is_split_from(root->pool->spec, home) &&
	       root->pool->spec->redis_db == d->number;
}

bool notifications_differ(const struct snapshot_view *view, const struct pool_spec *home)
{
	for (uint32_t i = 0; i < home->database_count; i++)
		if (!keeps_number(view, home, &home->databases[i])) return true;
	return home->redis_db != 0;
}

/* Append `text`. If `key` points into `text`, leave out the first `skipped` bytes of the key. */
static void put_without(struct slice text, struct slice key, size_t skipped, struct scratch *out)
{
	const size_t before = (uintptr_t)key.p - (uintptr_t)text.p;
	if (skipped == 0 || before >= text.n) {
		scratch_puts(out, text);
		return;
	}
	scratch_put(out, text.p, before);
	scratch_put(out, key.p + skipped, text.n - before - skipped);
}

static void add_form(struct notification_forms *forms, const struct notification *n,
		     uint32_t database, uint32_t selected, size_t prefix_bytes)
{
	forms->at = xreallocarray(forms->at, forms->count + 1, sizeof(*forms->at));
	struct notification_form *form = &forms->at[forms->count++];
	const size_t begin = (size_t)(n->digits.p - n->channel.p), end = begin + n->digits.n;
	*form = (struct notification_form){ .database = database, .selected = selected };
	scratch_put(&form->channel, n->channel.p, begin);
	scratch_put_u64(&form->channel, database);
	put_without((struct slice){ n->channel.p + end, n->channel.n - end }, n->key, prefix_bytes,
		    &form->channel);
	put_without(n->text, n->key, prefix_bytes, &form->text);
}

struct notification_forms notification_forms_new(const struct notification *n,
						 const struct pool_spec *home, uint32_t number)
{
	struct notification_forms forms = { 0 };
	if (number == 0 && pool_is_single(home)) {
		add_form(&forms, n, (uint32_t)n->database, (uint32_t)n->database, 0);
		return forms;
	}
	/* The text of a __subkeyevent begins with the length of the whole key. Removing the key's
	 * prefix would make that length wrong, so the prefix stays. */
	const bool may_cut = number == 0 && !slice_begins(n->channel, SLICE("__subkeyevent@"));
	/* Clients may also subscribe with the server's real database number. But that number may be
	 * "taken": in SELECT, it may already stand for another database. Then no form is added for
	 * it. 0 is always taken, and so is each number in the option `databases`. */
	bool is_taken = n->database == 0 || pool_is_single(home);
	for (uint32_t i = 0; i < home->database_count; i++) {
		const struct database_spec *d = &home->databases[i];
		is_taken |= d->number == n->database;
		if (may_cut && d->prefix && slice_begins(n->key, slice_of(d->prefix)))
			add_form(&forms, n, d->number, d->number, strlen(d->prefix));
	}
	add_form(&forms, n, number, number, 0);
	if (!is_taken) add_form(&forms, n, (uint32_t)n->database, number, 0);
	return forms;
}

void notification_forms_free(struct notification_forms *forms)
{
	for (uint32_t i = 0; i < forms->count; i++) {
		scratch_fini(&forms->at[i].channel);
		scratch_fini(&forms->at[i].text);
	}
	free(forms->at);
}
