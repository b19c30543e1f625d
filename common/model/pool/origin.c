#include "common/model/pool/origin.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/model/pool/advice.h"
#include "common/model/pool/helm_mark.h"

json_t *origins_parse(struct slice text)
{
	json_t *doc = text.n > 0 ? json_loadb(text.p, text.n, 0, NULL) : NULL;
	if (json_is_object(doc)) return doc;
	json_decref(doc);
	return json_object();
}

enum diagnosis_servers origins_servers(const json_t *origins, const char *pool)
{
	if (!json_is_object(origins)) return DIAGNOSIS_SERVERS_UNKNOWN;
	const bool has_dns = json_is_true(json_object_get(json_object_get(origins, pool), "dns"));
	return has_dns ? DIAGNOSIS_SERVERS_FROM_DNS : DIAGNOSIS_SERVERS_LISTED;
}

json_t *origins_pods(const json_t *origins, const char *pool)
{
	json_t *pods = json_object_get(json_object_get(origins, pool), "pods");
	return json_is_object(pods) ? pods : NULL;
}

void origins_add_to(const json_t *origins, const char *pool, json_t *doc)
{
	json_t *pods = origins_pods(origins, pool);
	if (pods != NULL) json_object_set(doc, "pods", pods);
	json_t *release = json_object_get(json_object_get(origins, pool), "helm_release");
	if (json_is_string(release)) json_object_set(doc, "helm_release", release);
}

/* --- what screens show --------------------------------------------------------------------- */

void origin_name_servers(const json_t *doc, json_t *servers)
{
	const json_t *pods = json_object_get(doc, "pods");
	for (size_t i = 0; pods != NULL && i < json_array_size(servers); i++) {
		json_t *server = json_array_get(servers, i);
		json_t *pod =
		    json_object_get(pods, json_string_value(json_object_get(server, "server")));
		if (json_is_string(pod)) json_object_set(server, "pod", pod);
	}
}

static json_t *line_with_pods(const char *text, const json_t *pods)
{
	struct scratch out = { 0 };
	json_t *named = json_object();
	const char *end = text + advice_prose_length(text);
	while (text < end) {
		size_t n = strcspn(text, " ");
		while (n > 0 && strchr(",;:.", text[n - 1]) != NULL) n--;
		char *word = xstrndup(text, n);
		const char *pod = json_string_value(json_object_get(pods, word));
		scratch_put(&out, text, n > 0 ? n : 1);
		if (pod != NULL && json_object_get(named, word) == NULL) {
			scratch_printf(&out, " (%s)", pod);
			json_object_set_new(named, word, json_true());
		}
		free(word);
		text += n > 0 ? n : 1;
	}
	scratch_put(&out, text, strlen(text) + 1);
	json_t *line = json_string(out.p);
	json_decref(named);
	scratch_fini(&out);
	return line;
}

static void add_helm_warning(const char *release, json_t *lines)
{
	for (size_t i = 0; i < json_array_size(lines); i++) {
		const char *text = json_string_value(json_array_get(lines, i));
		if (text == NULL || !advice_edits_spec(text)) continue;
		json_array_insert_new(lines, i + 1, json_sprintf(HELM_WARNING_FORMAT, release));
		return;
	}
}

void origin_explain_lines(const json_t *doc, json_t *lines)
{
	const char *release = json_string_value(json_object_get(doc, "helm_release"));
	if (release != NULL) add_helm_warning(release, lines);
	const json_t *pods = json_object_get(doc, "pods");
	for (size_t i = 0; pods != NULL && i < json_array_size(lines); i++) {
		const json_t *line = json_array_get(lines, i);
		json_t *longer =
		    json_is_string(line) ? line_with_pods(json_string_value(line), pods) : NULL;
		if (longer != NULL && !json_equal(line, longer)) json_array_set(lines, i, longer);
		json_decref(longer);
	}
}
