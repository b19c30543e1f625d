/* Any bytes as the pending deletes of a dead proxy: never a crash, and each record is written as it
 * was read.
 */
#include <stdlib.h>

#include "proxy/spool/pending_record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct slice rest = { (const char *)data, n };
	struct scratch again = { 0 };
	struct pending_record record;
	while (pending_record_next(&rest, &record)) pending_record_put(&record, &again);
	if (again.n != n - rest.n || (again.n > 0 && memcmp(again.p, data, again.n) != 0)) abort();
	scratch_fini(&again);
	return 0;
}
