/* Any JSON as a status: it is judged without a crash, every pool gets a line, `--check` agrees with
 * "health", and all documents can be written. */
#include <stdint.h>
#include <stdlib.h>

#include "common/model/status/fleet_verdict.h"
#include "common/model/status/server_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_and_free(json_t *doc)
{
	char *text = json_dumps(doc, JSON_COMPACT);
	if (text == NULL) abort();
	free(text);
	json_decref(doc);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct fleet_status f = { .is_from_tree = true };
	struct server_lists lists = { 0 };
	json_t *doc = arena_hold(&f.arena, json_loadb((const char *)data, n, 0, NULL));
	READ_AS(fleet_status, &f.arena, doc, &f);
	fleet_judge(&f);
	bool is_good = verdict_word_is_good(f.verdict.word);
	if (is_good != text_eq(f.verdict.health.word, "OK")) abort();
	array_each (p, f.pools) {
		const struct server_sources from = { .traffic = json_object_get(doc, "traffic") };
		if (p->verdict.lines.count == 0) abort();
		if (is_good && !verdict_word_is_good(p->verdict.word)) abort();
		*array_add(&f.arena, &lists) = server_list_of(&f.arena, p, &from);
	}
	check_and_free(JSON_OF(fleet_status, &f));
	check_and_free(fleet_status_words(&f));
	check_and_free(server_lists_json(lists));
	fleet_status_fini(&f);
	return 0;
}
