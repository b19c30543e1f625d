#include "common/model/pool/database_set.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scratch.h"

static void add(struct database_set *set, uint64_t number)
{
	set->numbers = xreallocarray(set->numbers, set->count + 1, sizeof(*set->numbers));
	set->numbers[set->count++] = number;
}

bool database_set_read(struct database_set *set, const char *list)
{
	database_set_fini(set);
	set->is_confined = true;
	for (;;) {
		const struct slice digits = { list, strcspn(list, ",") };
		uint64_t number = 0;
		if (!slice_number(digits, &number)) return false;
		add(set, number);
		if (list[digits.n] == '\0') return true;
		list += digits.n + 1;
	}
}

struct database_set database_set_copy(const struct database_set *set)
{
	struct database_set copy = { .is_confined = set->is_confined,
				     .lists_others = set->lists_others };
	for (uint32_t i = 0; i < set->count; i++) add(&copy, set->numbers[i]);
	return copy;
}

void database_set_fini(struct database_set *set)
{
	free(set->numbers);
	*set = (struct database_set){ 0 };
}

bool database_set_has(const struct database_set *set, uint64_t number)
{
	for (uint32_t i = 0; i < set->count; i++)
		if (set->numbers[i] == number) return !set->lists_others;
	return !set->is_confined || set->lists_others;
}
