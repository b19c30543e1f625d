#include "agent/ctl/spec/kept_options.h"

#include "agent/ctl/spec/edit.h"
#include "agent/view/older_host.h"

enum ctl_exit kept_options_copy(struct ctl *c, const struct pool_view *now, struct scratch *text)
{
	static const char *const keys[] = { "timeout_ms", "gutter_ms", "gutter_on_hangup",
					    "on_error" };
	enum { KEY_COUNT = sizeof(keys) / sizeof(keys[0]) };
	struct edit edits[KEY_COUNT];
	struct older_host older = { 0 };
	uint32_t count = 0;
	if (now->spec == NULL) return CTL_OK;
	json_t *was = edit_document((struct slice){ now->spec_node.data, now->spec_node.n });
	json_t *is = edit_document(scratch_slice(text));
	for (size_t i = 0; i < KEY_COUNT && json_is_object(is); i++)
		if (json_object_get(was, keys[i]) != NULL && json_object_get(is, keys[i]) == NULL)
			edits[count++] = (struct edit){ .op = EDIT_SET,
							.path = { { .key = keys[i] } },
							.depth = 1,
							.value = json_object_get(was, keys[i]) };
	enum ctl_exit e =
	    count > 0 ? ctl_exit_of(older_host_read(c->client, &older), "agents") : CTL_OK;
	if (e == CTL_OK && older.kind == OLDER_HOST_FOUND) {
		struct scratch edited = { 0 };
		e = spec_edit_text(scratch_slice(text), now->name, edits, count, &edited);
		scratch_fini(text);
		*text = edited;
	}
	json_decref(was);
	json_decref(is);
	return e;
}
