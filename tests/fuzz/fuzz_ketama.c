/* Any bytes as libketama's list of servers: never a crash, and always a reason. */
#include <stdlib.h>

#include "common/import/ketama.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct config *c;
	struct config_issues issues;
	const struct slice text = { (const char *)data, n };
	const enum err e = ketama_list_parse(text, "fuzz", "pool", &c, &issues);
	if ((e == ERR_NONE) != (c != NULL) || (e == ERR_NONE) != (issues.error_count == 0)) abort();
	if (c != NULL && (!ketama_list_is(text) || c->topology->pools[0].server_count == 0))
		abort();
	config_free(&c);
	config_issues_fini(&issues);
	return 0;
}
