/* Any JSON as the answer of a host in usage/told: never a crash, the sums can be written as JSON,
 * and no key survives its hiding. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/usage/figure.h"
#include "common/model/usage/findings.h"
#include "common/model/usage/usage.h"
#include "common/net/traffic_sum.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check_and_free(json_t *doc)
{
	char *text = json_dumps(doc, JSON_COMPACT);
	if (text == NULL) abort();
	free(text);
	json_decref(doc);
}

static void check_hidden(json_t *usage)
{
	const char *name = NULL;
	const json_t *list = NULL;
	usage_hide_keys(usage);
	json_object_foreach (usage, name, list) {
		for (size_t i = 0; i < json_array_size(list); i++) {
			const char *key = figure_text_of(json_array_get(list, i), "key");
			if (*key != '\0' && strcmp(key, "(hidden)") != 0) abort();
		}
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	static const char *const hosts[] = { "web1", "web2", "web3" };
	json_t *answer = json_loadb((const char *)data, n, 0, NULL);
	json_t *usage = usage_new(), *traffic = json_object();
	for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
		usage_add(usage, json_object_get(answer, "usage"), hosts[i]);
		traffic_sum_add(traffic, json_object_get(answer, "traffic"));
	}
	usage_finish(usage, n % 2 == 0 ? NULL : "p");
	traffic_sum_finish(traffic);
	check_and_free(findings_of(usage));
	check_hidden(usage);
	check_and_free(usage);
	check_and_free(traffic);
	json_decref(answer);
	return 0;
}
