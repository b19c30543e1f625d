/* Any bytes as the value of an option of mcrouter: never a crash, and a value that was cleaned once
 * stays the same when it is cleaned again. */
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "proxy/process/option_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	static char *(*const cleaners[])(const char *) = {
		option_trim, option_join_long, option_toggle,	    option_name,
		option_list, option_ports,     option_route_prefix, option_delete_policy,
	};
	char *text = xstrndup(n ? (const char *)data : "", n);
	for (size_t i = 0; i < sizeof(cleaners) / sizeof(cleaners[0]); i++) {
		char *once = cleaners[i](text);
		char *twice = once ? cleaners[i](once) : NULL;
		if (once && (!twice || strcmp(once, twice) != 0)) abort();
		free(once);
		free(twice);
	}
	char *counted = option_put_cores(text, 8);
	if (strstr(counted, "%CPU_CORES%")) abort();
	free(counted);
	free(text);
	return 0;
}
