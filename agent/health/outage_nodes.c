#include "agent/health/outage_nodes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <xxhash.h>

enum {
	WORD_CHARS = sizeof(struct outage_word) - 1,
	ID_AT = WORD_CHARS + 1,
	AGENT_AT = 2 * ID_AT,
};

struct outage_word outage_word_of(uint64_t number)
{
	struct outage_word word;
	snprintf(word.text, sizeof(word.text), "%016" PRIx64, number);
	return word;
}

struct outage_word outage_tag(const char *address)
{
	return outage_word_of(XXH3_64bits(address, strlen(address)));
}

json_t *outage_reports(const struct mirror_node *folder)
{
	json_t *all = json_object();
	for (uint32_t i = 0; i < folder->count; i++) {
		const char *name = folder->names[i];
		const size_t chars = strlen(name);
		if (chars != WORD_CHARS && chars <= AGENT_AT) continue;
		if (!json_object_getn(all, name, WORD_CHARS))
			json_object_setn_new(all, name, WORD_CHARS, json_object());
		if (chars == WORD_CHARS) continue;
		json_t *agents = json_object_getn(all, name, WORD_CHARS);
		if (!json_object_get(agents, name + AGENT_AT))
			json_object_set_new(agents, name + AGENT_AT, json_array());
		json_array_append_new(json_object_get(agents, name + AGENT_AT),
				      json_stringn(name + ID_AT, WORD_CHARS));
	}
	return all;
}
