#include "common/model/document/schema.h"

#include "common/base/memory.h"

/* Any array of arena.h. */
struct any_array {
	char *items;
	size_t count;
};

static const char *key_of(const struct schema_member *m)
{
	return m->key != NULL ? m->key : m->name;
}

/* --- reading ------------------------------------------------------------------------------- */

static void read_struct(struct arena *a, const struct schema *s, json_t *document, void *out);

static double read_figure(const json_t *value)
{
	const double n = json_number_value(value);
	return n < 0 ? 0 : n > 1e15 ? 1e15 : n;
}

static int64_t read_integer(const struct schema_member *m, const json_t *value)
{
	return m->is_figure ? (int64_t)read_figure(value) : json_integer_value(value);
}

static int read_word(const struct schema_member *m, const json_t *value)
{
	for (int i = 0; m->words[i] != NULL; i++)
		if (text_eq(m->words[i], json_string_value(value))) return i;
	return 0;
}

static void read_array(struct arena *a, const struct schema_member *m, json_t *value, void *array)
{
	const char *key = NULL;
	json_t *item = NULL;
	size_t i = 0;
	*(struct any_array *)array = (struct any_array){ 0 };
	if (m->kind == MEMBER_MAP) {
		json_object_foreach (value, key, item) {
			void *out = array_grow(a, array, m->schema->bytes);
			read_struct(a, m->schema, item, out);
			*(const char **)out = key;
		}
		return;
	}
	json_array_foreach (value, i, item)
		if (m->kind == MEMBER_LIST)
			read_struct(a, m->schema, item, array_grow(a, array, m->schema->bytes));
		else if (json_is_string(item)) texts_add(a, array, json_string_value(item));
}

static void read_member(struct arena *a, const struct schema_member *m, json_t *value, void *out)
{
	switch (m->kind) {
	case MEMBER_BOOL: *(bool *)out = json_is_true(value); break;
	case MEMBER_INTEGER: *(int64_t *)out = read_integer(m, value); break;
	case MEMBER_REAL: *(double *)out = read_figure(value); break;
	case MEMBER_MAYBE_INTEGER:
		*(struct maybe_integer *)out =
		    (struct maybe_integer){ json_is_integer(value), read_integer(m, value) };
		break;
	case MEMBER_MAYBE_REAL:
		*(struct maybe_real *)out =
		    (struct maybe_real){ json_is_number(value), json_number_value(value) };
		break;
	case MEMBER_TEXT: *(const char **)out = text_or(json_string_value(value), ""); break;
	case MEMBER_JSON: *(json_t **)out = json_is_null(value) ? NULL : value; break;
	case MEMBER_SOURCE: *(json_t **)out = json_is_object(value) ? value : NULL; break;
	case MEMBER_ENUM: *(int *)out = read_word(m, value); break;
	case MEMBER_STRUCT: read_struct(a, m->schema, value, out); break;
	case MEMBER_POINTER:
		*(void **)out = json_is_object(value) ? arena_alloc(a, m->schema->bytes) : NULL;
		if (json_is_object(value)) read_struct(a, m->schema, value, *(void **)out);
		break;
	case MEMBER_TEXTS:
	case MEMBER_LIST:
	case MEMBER_MAP: read_array(a, m, value, out); break;
	}
}

static void read_struct(struct arena *a, const struct schema *s, json_t *document, void *out)
{
	for (const struct schema_member *m = s->members; m->name != NULL; m++) {
		const bool is_whole = m->kind == MEMBER_SOURCE || *key_of(m) == '\0';
		read_member(a, m, is_whole ? document : json_object_get(document, key_of(m)),
			    (char *)out + m->offset);
	}
}

void schema_read(struct arena *a, const struct schema *s, const json_t *document, void *out)
{
	read_struct(a, s, arena_hold(a, json_incref((json_t *)document)), out);
}

/* --- writing ------------------------------------------------------------------------------- */

/* A text may have been cut in the middle of a character. */
static json_t *write_text(const char *text)
{
	json_t *out = json_string(text_or(text, ""));
	if (out != NULL) return out;
	char *valid = xstrdup(text);
	text_make_valid(valid);
	out = json_string(valid);
	free(valid);
	return out;
}

static json_t *write_array(const struct schema_member *m, const struct any_array *array)
{
	json_t *out = m->kind == MEMBER_MAP ? json_object() : json_array();
	const size_t bytes = m->kind == MEMBER_TEXTS ? sizeof(char *) : m->schema->bytes;
	for (size_t i = 0; i < array->count; i++) {
		const void *item = array->items + i * bytes;
		const char *const *name = item;
		if (m->kind == MEMBER_TEXTS) json_array_append_new(out, write_text(*name));
		else if (m->kind == MEMBER_LIST)
			json_array_append_new(out, schema_write(m->schema, item));
		else json_object_set_new(out, *name, schema_write(m->schema, item));
	}
	return out;
}

static json_t *write_member(const struct schema_member *m, const void *in)
{
	const struct maybe_integer *integer = in;
	const struct maybe_real *real = in;
	json_t *const *document = in;
	switch (m->kind) {
	case MEMBER_BOOL: return json_boolean(*(const bool *)in);
	case MEMBER_INTEGER: return json_integer(*(const int64_t *)in);
	case MEMBER_REAL: return json_real(*(const double *)in);
	case MEMBER_MAYBE_INTEGER:
		return integer->is_known ? json_integer(integer->value) : json_null();
	case MEMBER_MAYBE_REAL: return real->is_known ? json_real(real->value) : json_null();
	case MEMBER_TEXT: return write_text(*(const char *const *)in);
	case MEMBER_JSON:
	case MEMBER_SOURCE: return *document != NULL ? json_incref(*document) : json_null();
	case MEMBER_ENUM: return json_string(m->words[*(const int *)in]);
	case MEMBER_STRUCT: return schema_write(m->schema, in);
	case MEMBER_POINTER:
		in = *(const void *const *)in;
		return in != NULL ? schema_write(m->schema, in) : json_null();
	case MEMBER_TEXTS:
	case MEMBER_LIST:
	case MEMBER_MAP: return write_array(m, in);
	}
	return json_null();
}

static bool is_empty(const struct schema_member *m, const json_t *value)
{
	if (json_is_integer(value))
		return m->kind == MEMBER_INTEGER && json_integer_value(value) == 0;
	if (json_is_real(value) || json_is_true(value) || m->kind == MEMBER_POINTER)
		return json_is_null(value);
	return json_string_length(value) + json_array_size(value) + json_object_size(value) == 0;
}

static bool is_written(const struct schema_member *m, const char *object)
{
	return !m->is_private && m->kind != MEMBER_SOURCE &&
	       (m->only_if == 0 || *(const bool *)(object + m->only_if - 1));
}

json_t *schema_write(const struct schema *s, const void *object)
{
	const struct schema_member *m = s->members;
	json_t *const *source = (const void *)((const char *)object + m->offset);
	if (m->kind == MEMBER_SOURCE && *source != NULL) return json_incref(*source);
	json_t *out = json_object();
	for (; m->name != NULL; m++) {
		if (!is_written(m, object)) continue;
		json_t *value = write_member(m, (const char *)object + m->offset);
		if (m->if_empty != AS_IT_IS && is_empty(m, value)) {
			json_decref(value);
			if (m->if_empty == AS_NULL)
				json_object_set_new(out, key_of(m), json_null());
		} else if (*key_of(m) != '\0') {
			json_object_set_new(out, key_of(m), value);
		} else if (json_is_object(value)) {
			json_object_update_new(out, value);
		} else {
			json_decref(out);
			return value;
		}
	}
	return out;
}
