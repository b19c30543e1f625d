/* Any bytes as a configuration file: never a crash, always a reason; and what was accepted means
 * the same after a dump. */
#include "tests/fuzz/config_checks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct config *c;
	struct config_issues issues;
	enum err e = config_parse((const char *)data, n, "fuzz", &c, &issues);
	if ((e == ERR_NONE) != (c != NULL)) abort();
	check_issues(&issues, e);
	/* Where mcrouter listens is not in its file, and our own form has no shared keys. */
	if (c != NULL && c->syntax != CONFIG_MCROUTER && c->syntax != CONFIG_DYNOMITE)
		check_dump(c);
	config_free(&c);
	config_issues_fini(&issues);
	return 0;
}
