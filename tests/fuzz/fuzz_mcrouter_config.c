/* Any bytes as mcrouter's file, with its command line: never a crash, always a reason; and what was
 * accepted means the same in our own form. The files come from their packed copy, as at a start
 * with the last good configuration. */
#include "common/import/mcrouter/reader.h"
#include "tests/fuzz/config_checks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	static const struct mcrouter_options o = { MCROUTER_DEFAULTS, .ports = "5000",
						   .params = "a:b", .other_region_ms = 300,
						   .macro_budget = 1 << 20 };
	struct sources given = sources_of(data, n), kept = { 0 };
	struct scratch packed = { 0 };
	struct config *c;
	struct config_issues issues;
	sources_pack(&given, &packed);
	if (!sources_unpack(scratch_slice(&packed), &kept) ||
	    !slice_eq(scratch_slice(&kept.first->text), scratch_slice(&given.first->text)))
		abort();
	const enum err e = config_load_sources(&kept, &o, &c, &issues);
	if ((e == ERR_NONE) != (c != NULL)) abort();
	check_issues(&issues, e);
	if (c != NULL) check_dump(c);
	config_free(&c);
	config_issues_fini(&issues);
	scratch_fini(&packed);
	sources_fini(&given);
	return 0;
}
