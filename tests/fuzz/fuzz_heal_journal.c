/* Any bytes as the journal of a dead proxy: never a crash, and no more bytes of keys than it has.
 */
#include <stdlib.h>

#include "proxy/routes/heal/heal_journal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void on_key(void *ctx, const struct journal_entry *e, struct slice key)
{
	if (e->asked == 0 || key.p == NULL) abort();
	*(size_t *)ctx += key.n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	size_t bytes = 0;
	journal_read((struct slice){ (const char *)data, n }, on_key, &bytes);
	if (bytes > n) abort();
	return 0;
}
