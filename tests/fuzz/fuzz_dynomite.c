/* Any bytes as a dyn_o_mite.yml: never a crash, and always a reason. What was accepted can be
 * described, and means the same in our own form. */
#include "common/import/dynomite/describe.h"
#include "tests/fuzz/config_checks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_description(json_t *description)
{
	if (description == NULL) abort();
	json_decref(description);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	struct config *c;
	struct config_issues issues;
	const enum err e = config_parse((const char *)data, n, "fuzz", &c, &issues);
	if ((e == ERR_NONE) != (c != NULL)) abort();
	check_issues(&issues, e);
	if (c != NULL && c->dynomite != NULL) {
		check_description(dynomite_cluster_json(c->dynomite));
		check_description(dynomite_token_map_json(c->dynomite, NULL));
		if (!c->dynomite->tls.is_key_shared) check_dump(c);
	}
	config_free(&c);
	config_issues_fini(&issues);
	return 0;
}
