#include "common/model/document/log_level.h"

#include <stdio.h>
#include <stdlib.h>

static const struct {
	const char *word;
	uint32_t level; /* on nutcracker's scale */
} log_levels[] = {
	{ "error", 3 }, { "warn", 4 }, { "notice", 5 }, { "info", 6 }, { "debug", 7 },
};

static bool log_level_set(void *field, const struct node *value, char *why, size_t cap)
{
	for (size_t i = 0; i < sizeof(log_levels) / sizeof(log_levels[0]); i++) {
		if (value->kind != NODE_STRING || strcmp(value->text, log_levels[i].word) != 0)
			continue;
		*(uint32_t *)field = log_levels[i].level;
		return true;
	}
	if (value->kind == NODE_INT && strlen(value->text) <= 2) {
		int level = atoi(value->text);
		if (level >= 0 && level <= 11) {
			*(uint32_t *)field = (uint32_t)level;
			return true;
		}
	}
	snprintf(why, cap, "must be error, warn, notice, info, debug or a number from 0 to 11");
	return false;
}

static json_t *log_level_to_json(const void *field)
{
	return json_integer(*(const uint32_t *)field);
}

const struct setting_ops log_level_ops = { .set = log_level_set, .to_json = log_level_to_json };
