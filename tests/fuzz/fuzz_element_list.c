/* The list of a file of kept elements: whatever is read of it is written and read back the same. */
#include <stdlib.h>

#include "proxy/redis/blocking/element_file.h"

static void add(void *list, const struct kept_elements *kept)
{
	if (kept->undo.first_key + kept->undo.key_count >= kept->undo.argc) abort();
	element_list_add(list, kept);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *given = json_loadb((const char *)data, size, 0, NULL);
	json_t *once = json_array(), *twice = json_array();
	element_list_each(given, add, once);
	if (element_list_each(once, add, twice) != 0 || !json_equal(once, twice)) abort();
	json_decref(given);
	json_decref(once);
	json_decref(twice);
	return 0;
}
