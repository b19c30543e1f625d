#include "agent/coordinate/spec/spec_summary.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "agent/change/route_compare.h"
#include "agent/view/cost.h"
#include "agent/view/out.h"
#include "common/base/memory.h"
#include "common/model/pool/secret_mask.h"
#include "common/model/status/server_diff.h"

enum { NEWS_BYTES = 1000, VALUE_CHARS = 120 };

struct news {
	struct scratch text;
	uint32_t left_out;
};

__attribute__((format(printf, 2, 3))) static void news_add(struct news *n, const char *format, ...)
{
	va_list args;
	char *item = NULL;
	if (n->text.n > NEWS_BYTES) {
		n->left_out++;
		return;
	}
	va_start(args, format);
	if (vasprintf(&item, format, args) < 0) abort();
	va_end(args);
	scratch_printf(&n->text, "%s%s", n->text.n > 0 ? "; " : "", item);
	free(item);
}

static char *news_take(struct news *n)
{
	if (n->left_out > 0) scratch_printf(&n->text, "; and %u more", n->left_out);
	if (n->text.n == 0) scratch_puts(&n->text, SLICE("no setting changes"));
	scratch_put(&n->text, "", 1);
	text_make_valid(n->text.p);
	return n->text.p;
}

static void add_servers(struct news *n, const struct pool_spec *from, const struct pool_spec *to)
{
	struct arena a = { 0 };
	const struct server_diff *diff = server_diff_of(&a, from, to);
	const struct texts others = server_diff_other_lines(&a, diff);
	array_each (s, diff->added) news_add(n, "+ %s %s", s->server, s->address);
	array_each (line, others) news_add(n, "%s", *line);
	arena_fini(&a);
}

/* Releases both documents. */
static void add_differences(struct news *n, json_t *was, json_t *is)
{
	json_t *differences = route_compare(was, is), *d;
	size_t i;
	json_array_foreach (differences, i, d) {
		const char *at = out_string(d, "at");
		char *from = json_dumps(json_object_get(d, "from"), JSON_ENCODE_ANY);
		char *to = json_dumps(json_object_get(d, "to"), JSON_ENCODE_ANY);
		if (secret_may_be_at(slice_of(at))) news_add(n, "~ %s changed", at);
		else news_add(n, "~ %s: %.*s -> %.*s", at, VALUE_CHARS, from, VALUE_CHARS, to);
		free(from);
		free(to);
	}
	json_decref(differences);
	json_decref(was);
	json_decref(is);
}

static json_t *pool_options_json(const struct pool_spec *p)
{
	json_t *doc = pool_spec_to_json(p);
	json_object_del(doc, "servers");
	return doc;
}

/* Returns the spec as JSON. Leaves out the options that pool_options_json() already covers, and
 * those that only confirm one change, such as `confirm_loss`. */
static json_t *spec_options_json(const struct spec *s)
{
	json_t *doc = spec_to_json(s), *own = pool_spec_to_json(s->pool), *value;
	const char *key;
	json_object_foreach (own, key, value) json_object_del(doc, key);
	json_object_del(doc, "confirm_loss");
	json_object_del(doc, "confirm_shrink_to");
	json_object_del(doc, "has_data");
	if (dns_source_name(&s->dns) != NULL)
		json_object_set_new(doc, "dns", dns_source_to_json(&s->dns));
	json_decref(own);
	return doc;
}

char *spec_summary(const struct pool_spec *from, const struct pool_spec *to, const struct spec *was,
		   const struct spec *is)
{
	struct news n = { 0 };
	if (from != NULL && to != NULL) {
		add_servers(&n, from, to);
		add_differences(&n, pool_options_json(from), pool_options_json(to));
		for (uint32_t i = 0; i < to->server_count && to->distribution == RING_DYNOMITE;
		     i++) {
			const struct server_spec *s = &to->servers[i];
			const struct server_spec *before = pool_spec_server(from, s->ring_name);
			if (before != NULL && before->token.value != s->token.value)
				news_add(&n, "~ %s token %u -> %u", s->ring_name,
					 before->token.value, s->token.value);
		}
	}
	if (was != NULL && is != NULL)
		add_differences(&n, spec_options_json(was), spec_options_json(is));
	return news_take(&n);
}

char *routes_summary(json_t *was, json_t *is)
{
	struct news n = { 0 };
	const char *name;
	json_t *route;
	json_object_foreach (is, name, route) {
		json_t *before = json_object_get(was, name);
		if (before == NULL) news_add(&n, "+ %s", name);
		else
			add_differences(&n, json_pack("{s:O}", name, before),
					json_pack("{s:O}", name, route));
	}
	json_object_foreach (was, name, route)
		if (json_object_get(is, name) == NULL) news_add(&n, "- %s", name);
	return news_take(&n);
}
