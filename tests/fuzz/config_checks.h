/* config_checks.h - what the fuzzers of configuration files share. */
#ifndef TWINRING_TESTS_FUZZ_CONFIG_CHECKS_H
#define TWINRING_TESTS_FUZZ_CONFIG_CHECKS_H

#include <stdio.h>
#include <stdlib.h>

#include "common/import/load.h"
#include "common/model/config.h"

static inline void check_issues(const struct config_issues *issues, enum err e)
{
	uint32_t errors = 0;
	for (uint32_t i = 0; i < issues->count; i++) {
		if (!issues->items[i].warning) errors++;
		json_t *text = json_string(issues->items[i].at.why);
		if (text == NULL || json_string_length(text) == 0)
			abort(); /* not UTF-8, or silent */
		json_decref(text);
	}
	if ((e == ERR_NONE) != (errors == 0) || (e == ERR_NONE) != (issues->error_count == 0))
		abort();
}

static inline void check_dump(const struct config *c)
{
	struct config *again;
	struct config_issues issues;
	json_t *dump = config_to_json(c);
	char *text = json_dumps(dump, 0);
	enum err e = config_parse(text, strlen(text), "dump", &again, &issues);
	if (e != ERR_NONE) {
		fprintf(stderr, "%s: %s in %s\n", issues.items[0].at.where, issues.items[0].at.why,
			text);
		abort();
	}
	json_t *dump_again = config_to_json(again);
	if (!json_equal(dump, dump_again)) abort();
	for (uint32_t i = 0; i < c->topology->pool_count; i++) {
		const struct pool_spec *p = &c->topology->pools[i], *q = &again->topology->pools[i];
		for (uint32_t k = 0; k < p->server_count; k++)
			if (strcmp(p->servers[k].ring_name, q->servers[k].ring_name) != 0) abort();
	}
	json_decref(dump);
	json_decref(dump_again);
	free(text);
	config_free(&again);
	config_issues_fini(&issues);
}

/* The input is the file "main", and what follows a form feed is the file "i". There are no others.
 */
static inline struct sources sources_of(const uint8_t *data, size_t n)
{
	const char *text = (const char *)data, *feed = memchr(text, '\f', n);
	const size_t main_bytes = feed ? (size_t)(feed - text) : n;
	struct sources sources = { .is_closed = true };
	sources_put(&sources, "main", (struct slice){ text, main_bytes }, 0);
	if (feed) sources_put(&sources, "i", (struct slice){ feed + 1, n - main_bytes - 1 }, 0);
	return sources;
}

#endif
