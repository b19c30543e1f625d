/* Any bytes as pools/P/primaries, and as a wish for a promotion: refused, or the same text after
 * printing and reading it again. */
#include <stdio.h>
#include <stdlib.h>

#include "common/model/pool/promotion_wish.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void must(bool good, const char *what)
{
	if (good) return;
	fprintf(stderr, "%s\n", what);
	abort();
}

static void fuzz_primaries(struct slice text, struct scratch *first, struct scratch *second)
{
	struct primaries p;
	struct err_at at = { 0 };
	if (primaries_parse(text, &p, &at) != ERR_NONE) {
		must(at.why[0] != '\0' && p.records == NULL, "no reason, or something is left");
		return;
	}
	primaries_print(&p, first);
	primaries_fini(&p);
	must(primaries_parse(scratch_slice(first), &p, NULL) == ERR_NONE, "not read back");
	primaries_print(&p, second);
	primaries_fini(&p);
	must(slice_eq(scratch_slice(first), scratch_slice(second)), "other records");
}

static void fuzz_wish(struct slice text, struct scratch *first, struct scratch *second)
{
	struct promotion_wish wish;
	if (!promotion_wish_parse(text, &wish)) return;
	promotion_wish_print(&wish, first);
	must(promotion_wish_parse(scratch_slice(first), &wish), "the wish is not read back");
	promotion_wish_print(&wish, second);
	must(slice_eq(scratch_slice(first), scratch_slice(second)), "another wish");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	const struct slice text = { (const char *)data, n };
	struct scratch first = { 0 }, second = { 0 };
	fuzz_primaries(text, &first, &second);
	fuzz_wish(text, &first, &second);
	scratch_fini(&first);
	scratch_fini(&second);
	return 0;
}
