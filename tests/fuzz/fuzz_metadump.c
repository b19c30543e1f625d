/* Any bytes as a line of `lru_crawler metadump`: never a crash, and a key keeps its limits. */
#include <stdlib.h>

#include "common/proto/memcached/metadump.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const struct slice line = { (const char *)data, n };
	struct metadump_item item;
	const enum metadump_end end = metadump_end_of(line);
	if (!metadump_read(line, &item)) return 0;
	if (item.key_bytes == 0 || item.key_bytes > MC_KEY_MAX || item.key_bytes >= n) abort();
	if (end != METADUMP_REFUSED) abort(); /* an item must not pass for a last line */
	return 0;
}
