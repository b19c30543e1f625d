#include "common/proto/redis/redis_import.h"

#include <stdio.h>

#include "common/base/mutation.h"
#include "common/proto/redis/lua/scripts.h"

const struct op_info *redis_import_op(enum redis_import_step step)
{
	static const uint16_t ids[] = {
		[IMPORT_DUMP] = RESP_IMPORT_DUMP,     [IMPORT_RESTORE] = RESP_IMPORT_RESTORE,
		[IMPORT_UNLINK] = RESP_IMPORT_UNLINK, [IMPORT_PIECE] = RESP_IMPORT_PIECE,
		[IMPORT_TAG] = RESP_IMPORT_TAG,
	};
	return &resp_command_at(ids[step])->op;
}

/* --- requests ------------------------------------------------------------------------------ */

void redis_import_put_name(struct scratch *out, const char *prefix, const struct redis_import *im)
{
	scratch_puts(out, slice_of(prefix));
	scratch_put(out, im->mark, strcspn(im->mark, "."));
	if (im->back) scratch_puts(out, SLICE("-r"));
}

void redis_import_put_run_name(struct scratch *out, const struct redis_import *im)
{
	redis_import_put_name(out, REDIS_MOVED_PREFIX, im);
	scratch_printf(out, ":%s", im->mark);
}

static void put_own_key(struct scratch *out, const char *prefix, const struct redis_import *im)
{
	size_t epoch = strcspn(im->mark, ".");
	resp_put_head(out, '$', strlen(prefix) + epoch + (im->back ? 2 : 0));
	redis_import_put_name(out, prefix, im);
	scratch_puts(out, SLICE("\r\n"));
}

void redis_import_put_number(struct scratch *out, int64_t v)
{
	char digits[24], *p = digits + sizeof(digits);
	uint64_t left = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;
	do *--p = (char)('0' + left % 10);
	while (left /= 10);
	if (v < 0) *--p = '-';
	resp_put_bulk(out, (struct slice){ p, (size_t)(digits + sizeof(digits) - p) });
}

#ifdef TWINRING_MUTATIONS
/* With a rule off. NOEPOCH changes the comparison in lua/parts/wrong_mark.lua. */
static void put_script(struct scratch *out, const char *script)
{
	static const char check[] = "~=mark then", never[] = "==true then";
	const size_t before = out->n;
	if (MUTATED(NOMARK) && script == lua_import_restore) script = lua_mutated_restore;
	resp_put_bulk(out, slice_of(script));
	char *at = memmem(out->p + before, out->n - before, check, strlen(check));
	if (MUTATED(NOEPOCH) && at) memcpy(at, never, strlen(never));
}
#else
static void put_script(struct scratch *out, const char *script)
{
	resp_put_bulk(out, slice_of(script));
}
#endif

/* The id of the records; for a store "1", and ':' and the id if there is one. Then '@' and
 * `read_ms`, if there is one. */
static void put_kind(struct scratch *out, const struct redis_import *im)
{
	const unsigned long long id = im->records_id;
	char text[64];
	int n = 1;
	text[0] = '1';
	if (!im->keep) n = snprintf(text, sizeof(text), "%llu", id);
	else if (id != 0) n = snprintf(text, sizeof(text), "1:%llu", id);
	if (im->read_ms != 0)
		n += snprintf(text + n, sizeof(text) - (size_t)n, "@%llu",
			      (unsigned long long)im->read_ms);
	resp_put_bulk(out, (struct slice){ text, (size_t)n });
}

void redis_import_put_eval(struct scratch *out, const char *script, struct slice key,
			   const struct redis_import *im, uint64_t more)
{
	resp_put_head(out, '*', 9 + more);
	resp_put_bulk(out, SLICE("EVAL"));
	put_script(out, script);
	resp_put_bulk(out, SLICE("4"));
	resp_put_bulk(out, key);
	resp_put_bulk(out, SLICE(REDIS_EPOCH_KEY));
	put_own_key(out, REDIS_MOVED_PREFIX, im);
	put_own_key(out, REDIS_KEPT_PREFIX, im);
	resp_put_bulk(out, slice_of(im->mark));
	put_kind(out, im);
}

void redis_import_put_limit(struct scratch *out, uint64_t max_bytes)
{
	const bool lower = max_bytes > 0 && max_bytes < REDIS_PIECE_BYTES;
	redis_import_put_number(out, lower ? (int64_t)max_bytes : REDIS_PIECE_BYTES);
}

void redis_import_put_dump(struct scratch *out, struct slice key, const struct redis_import *im,
			   uint64_t max_bytes)
{
	redis_import_put_eval(out, lua_import_dump, key, im, 1);
	redis_import_put_limit(out, max_bytes);
}

void redis_import_put_dump_recorded(struct scratch *out, struct slice key,
				    const struct redis_import *im, uint64_t max_bytes)
{
	redis_import_put_eval(out, lua_import_dump, key, im, 2);
	redis_import_put_limit(out, max_bytes);
	redis_import_put_number(out, 1);
}

void redis_import_put_restore(struct scratch *out, struct slice key, const struct redis_import *im,
			      const struct redis_dump *dump)
{
	redis_import_put_eval(out, lua_import_restore, key, im, 4);
	redis_import_put_number(out, dump->left_ms);
	redis_import_put_number(out, dump->given);
	redis_import_put_number(out, dump->unknown ? 3 : dump->absent ? 2 : dump->dropped);
	resp_put_head(out, '$', dump->value.n - 2);
}

void redis_import_put_unlink(struct scratch *out, struct slice key, const struct redis_import *im)
{
	redis_import_put_eval(out, lua_import_unlink, key, im, 0);
}

void redis_import_put_records(struct scratch *out, const struct redis_import *im,
			      uint32_t key_count)
{
	resp_put_head(out, '*', 2ULL + key_count);
	resp_put_bulk(out, SLICE("HMGET"));
	put_own_key(out, REDIS_MOVED_PREFIX, im);
}

bool redis_import_is_kept(struct slice name, struct slice *mark_out, struct slice *key_out)
{
	size_t prefix = sizeof(REDIS_KEPT_PREFIX) - 1;
	if (name.n < prefix || memcmp(name.p, REDIS_KEPT_PREFIX, prefix) != 0) return false;
	const char *mark = name.p + prefix, *end = name.p + name.n;
	const char *colon = memchr(mark, ':', (size_t)(end - mark));
	if (!colon) return false; /* the set of marks */
	*mark_out = (struct slice){ mark, (size_t)(colon - mark) };
	*key_out = (struct slice){ colon + 1, (size_t)(end - colon - 1) };
	return true;
}

/* --- replies ------------------------------------------------------------------------------- */

static bool says(struct slice reply, const char *word)
{
	size_t n = strlen(word);
	return reply.n >= n && memcmp(reply.p, word, n) == 0;
}

/* "*3\r\n$3\r\nabc\r\n:-1\r\n:0\r\n" */
static enum redis_import_result read_dump(struct slice reply, struct redis_dump *out)
{
	struct resp_cursor rest;
	int64_t given;
	if (!resp_enter(reply, &rest) || rest.left != 3) return IMPORT_FAILED;
	const struct slice value = resp_next(&rest), left = resp_next(&rest);
	if (!resp_integer(resp_next(&rest), &given)) return IMPORT_FAILED;
	out->given = given == 1;
	const struct slice dump = resp_text(value);
	if (!dump.p) return IMPORT_FAILED;
	out->value = (struct slice){ dump.p, dump.n + 2 }; /* with its CRLF */
	return resp_integer(left, &out->left_ms) ? IMPORT_OK : IMPORT_FAILED;
}

enum redis_import_result redis_import_read(enum redis_import_step step, struct slice reply,
					   struct redis_dump *dump_out)
{
	if (says(reply, "-EPOCH ")) return IMPORT_REFUSED;
	if (says(reply, "-BIGKEY ")) return IMPORT_BIG;
	if (says(reply, "-UNREADABLE ")) return IMPORT_UNREADABLE;
	int64_t did;
	if (reply.n == 0 || reply.p[0] == '-' || reply.p[0] == '!') return IMPORT_FAILED;
	if (step != IMPORT_DUMP) return resp_integer(reply, &did) ? IMPORT_OK : IMPORT_FAILED;
	*dump_out = redis_dump_none();
	dump_out->given =
	    slice_eq(reply, SLICE("+GIVEN\r\n")) || slice_eq(resp_text(reply), SLICE("GIVEN"));
	dump_out->unknown =
	    slice_eq(reply, SLICE("+UNKNOWN\r\n")) || slice_eq(resp_text(reply), SLICE("UNKNOWN"));
	dump_out->absent = resp_is_nil(reply) || dump_out->given || dump_out->unknown;
	if (dump_out->absent) return IMPORT_ABSENT;
	return read_dump(reply, dump_out);
}

bool redis_import_read_records_id(struct slice reply, uint64_t *id_out)
{
	uint64_t id;
	if (!says(reply, "-RECORDS ") || !slice_number_after(reply, "-RECORDS ", &id)) return false;
	*id_out = id;
	return true;
}

bool redis_import_lacks_mark(struct slice reply)
{
	static const char words[] = ": no mark";
	return says(reply, "-EPOCH ") && memmem(reply.p, reply.n, words, strlen(words));
}

enum redis_record redis_import_read_record(struct slice reply, const struct redis_import *im)
{
	const struct slice text = resp_text(reply);
	if (text.n == 0) return RECORD_NONE;
	/* No mark is "1", the value of a record that is not released. */
	const bool is_mark = text.n > 1 && slice_eq(text, slice_of(im->mark));
	return is_mark ? RECORD_RELEASED : RECORD_MOVED;
}

bool redis_import_read_texts(struct slice reply, struct redis_texts *out)
{
	struct resp_cursor rest;
	if (!resp_enter(reply, &rest)) return false;
	*out = (struct redis_texts){ rest.bytes, rest.left };
	return resp_has_only_texts(rest);
}

bool redis_import_did(struct slice reply)
{
	int64_t n;
	return resp_integer(reply, &n) && n > 0;
}
