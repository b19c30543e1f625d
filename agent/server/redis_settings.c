#include "agent/server/redis_settings.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/proto/redis/codec_resp.h"

static bool is_compared(const char *name)
{
	/* clang-format off */
	static const char *const left_out[] = {
		/* Where a server runs, and who may use it. */
		"port", "bind*", "unixsocket*", "tls-*", "dir", "*file", "*filename", "appenddirname",
		"syslog-*", "daemonize", "supervised", "*cpulist", "cluster-*", "requirepass",
		"hash-seed",
		/* Replication has its own checks: see step_commands.c and fitness.c in
		 * agent/promote. */
		"master*", "primary*", "replicaof", "slaveof", "replica-*", "slave-*", "min-replicas-*",
		"min-slaves-*", "repl-diskless-load",
	};
	/* clang-format on */
	for (size_t i = 0; i < sizeof(left_out) / sizeof(left_out[0]); i++)
		if (fnmatch(left_out[i], name, 0) == 0) return false;
	return true;
}

json_t *redis_settings_read(struct slice reply)
{
	struct resp_cursor rest;
	if (!resp_enter(reply, &rest)) return NULL;
	json_t *settings = json_object();
	while (rest.left >= 2) {
		const struct slice name = resp_text(resp_next(&rest));
		const struct slice value = resp_text(resp_next(&rest));
		if (name.p == NULL || value.p == NULL) continue;
		char *key = xstrndup(name.p, name.n);
		text_make_printable(key);
		if (is_compared(key))
			json_object_set_new(settings, key, json_stringn_nocheck(value.p, value.n));
		free(key);
	}
	return settings;
}

void redis_settings_compare(json_t *a, const json_t *b, json_t *names)
{
	const char *name = NULL;
	json_t *value = NULL;
	json_object_foreach (a, name, value) {
		const json_t *other = json_object_get(b, name);
		if (other != NULL && !json_equal(value, other))
			json_object_set_new(names, name, json_true());
	}
}

static int by_name(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

void redis_settings_put_names(json_t *names, struct scratch *out)
{
	const char **sorted = xcalloc(json_object_size(names) + 1, sizeof(*sorted));
	size_t count = 0;
	for (void *at = json_object_iter(names); at != NULL; at = json_object_iter_next(names, at))
		sorted[count++] = json_object_iter_key(at);
	qsort(sorted, count, sizeof(*sorted), by_name);
	for (size_t i = 0; i < count; i++)
		scratch_printf(out, "%s%s", i > 0 ? ", " : "", sorted[i]);
	free(sorted);
}
