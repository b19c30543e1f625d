#include "common/model/usage/key_mention.h"

#include <string.h>

#define OPENING "key \""
#define HIDDEN	"(hidden)"

void key_mention_put(struct scratch *out, struct slice key, size_t max)
{
	scratch_puts(out, SLICE(OPENING));
	const size_t end = out->n + max;
	for (size_t i = 0; i < key.n && out->n < end; i++) {
		if (key.p[i] == '"') scratch_puts(out, SLICE("\\x22"));
		else scratch_put_printable(out, (struct slice){ key.p + i, 1 }, 1);
	}
	scratch_puts(out, SLICE("\""));
}

static void hide_in_string(json_t *string)
{
	const char *rest = json_string_value(string), *mention = NULL;
	struct scratch out = { 0 };
	while ((mention = strstr(rest, OPENING)) != NULL) {
		scratch_printf(&out, "%.*skey " HIDDEN, (int)(mention - rest), rest);
		rest = strchrnul(mention + strlen(OPENING), '"');
		if (*rest == '"') rest++;
	}
	if (out.n > 0) {
		scratch_puts(&out, slice_of(rest));
		json_string_setn(string, out.p, out.n);
	}
	scratch_fini(&out);
}

void key_mentions_hide(json_t *doc)
{
	const char *name = NULL;
	json_t *child = NULL;
	if (json_is_string(doc)) hide_in_string(doc);
	for (size_t i = 0; i < json_array_size(doc); i++) key_mentions_hide(json_array_get(doc, i));
	json_object_foreach (doc, name, child) {
		if (json_is_string(child) && strcmp(name, "key") == 0)
			json_string_set(child, HIDDEN);
		else key_mentions_hide(child);
	}
}
