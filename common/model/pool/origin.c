#include "common/model/pool/origin.h"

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

const char *origins_release(const json_t *origins, const char *pool)
{
	return json_string_value(json_object_get(json_object_get(origins, pool), "helm_release"));
}

/* --- what screens show --------------------------------------------------------------------- */

static const char *line_with_pods(struct arena *a, const char *text, const json_t *pods)
{
	struct scratch out = { 0 };
	struct texts named = { 0 };
	const char *end = text + advice_prose_length(text);
	while (text < end) {
		size_t n = strcspn(text, " ");
		while (n > 0 && strchr(",;:.", text[n - 1]) != NULL) n--;
		const char *word = arena_printf(a, "%.*s", (int)n, text);
		const char *pod = json_string_value(json_object_get(pods, word));
		scratch_put(&out, text, n > 0 ? n : 1);
		if (pod != NULL && array_find(named, word) == NULL) {
			scratch_printf(&out, " (%s)", pod);
			texts_add(a, &named, word);
		}
		text += n > 0 ? n : 1;
	}
	scratch_puts(&out, slice_of(text));
	return arena_take(a, &out);
}

struct texts origin_explain_lines(struct arena *a, const json_t *pods, const char *helm_release,
				  struct texts lines)
{
	struct texts out = { 0 };
	bool owes_warning = text_is_set(helm_release);
	array_each (line, lines) {
		texts_add(a, &out, pods != NULL ? line_with_pods(a, *line, pods) : *line);
		if (!owes_warning || !advice_edits_spec(*line)) continue;
		texts_printf(a, &out, HELM_WARNING_FORMAT, helm_release);
		owes_warning = false;
	}
	return out;
}
