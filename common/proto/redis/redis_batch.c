#include "common/proto/redis/redis_batch.h"

#include "common/proto/redis/lua/scripts.h"

static const char usage_letters[] = { [USAGE_IDLE_TIME] = 'i', [USAGE_FREQUENCY] = 'f' };

void redis_batch_put_head(struct scratch *out, enum redis_batch_step step,
			  const struct redis_import *im, uint64_t max_bytes, uint32_t key_count)
{
	static const char *const scripts[BATCH_STEPS] = { [BATCH_DUMP] = lua_batch_dump,
							  [BATCH_RESTORE] = lua_batch_restore,
							  [BATCH_UNLINK] = lua_batch_unlink,
							  [BATCH_RELEASE] = lua_batch_release };
	const uint64_t width = step == BATCH_RESTORE ? 3 : 1;
	redis_import_put_eval(out, scripts[step], SLICE(REDIS_EPOCH_KEY), im,
			      1 + (step == BATCH_DUMP) + width * key_count);
	redis_import_put_limit(out, max_bytes);
	if (step == BATCH_DUMP)
		resp_put_bulk(out,
			      (struct slice){ &usage_letters[im->usage], im->usage != USAGE_NONE });
}

/* Parse the answer that has four elements; `rest` is a cursor over them. */
static enum redis_import_result read_long_dump(struct resp_cursor rest, struct redis_dump *out)
{
	const struct slice value = resp_text(resp_next(&rest));
	int64_t given;
	uint64_t number;
	*out = redis_dump_none();
	if (value.n == 0 || !resp_integer(resp_next(&rest), &out->left_ms) ||
	    !resp_integer(resp_next(&rest), &given))
		return IMPORT_FAILED;
	const struct slice fact = resp_text(resp_next(&rest));
	out->value = (struct slice){ value.p, value.n + 2 }; /* with its CRLF */
	out->given = given == 1;
	out->is_plain = slice_eq(fact, SLICE("p"));
	if (out->is_plain) return IMPORT_OK;
	if (fact.n < 2 || !slice_number((struct slice){ fact.p + 1, fact.n - 1 }, &number))
		return IMPORT_FAILED;
	out->usage =
	    fact.p[0] == usage_letters[USAGE_FREQUENCY] ? USAGE_FREQUENCY : USAGE_IDLE_TIME;
	out->usage_value = (uint32_t)number;
	return IMPORT_OK;
}

enum redis_import_result redis_batch_read_dump(struct slice reply, struct redis_dump *dump_out)
{
	struct resp_cursor rest;
	const bool is_plain = slice_begins(reply, SLICE("$"));
	struct slice value = { 0 };
	const bool is_array = !is_plain && resp_enter(reply, &rest);
	if (is_array && rest.left == 4) return read_long_dump(rest, dump_out);
	if (is_plain) value = resp_text(reply);
	else if (is_array && rest.left == 1) value = resp_text(resp_next(&rest));
	/* Leave all other replies to redis_import_read(). That includes a reply with an empty
	 * value. We must not send an empty value to the target, because the target would conclude
	 * that the key does not exist. */
	if (value.n == 0) return redis_import_read(IMPORT_DUMP, reply, dump_out);
	*dump_out = redis_dump_none();
	dump_out->value = (struct slice){ value.p, value.n + 2 }; /* with its CRLF */
	dump_out->is_plain = is_plain;
	return IMPORT_OK;
}

void redis_batch_put_value(struct scratch *out, const struct redis_dump *dump, uint64_t read_ms)
{
	struct scratch facts = { 0 };
	if (dump->is_plain) scratch_puts(&facts, SLICE("p"));
	if (dump->given) scratch_puts(&facts, SLICE("g"));
	if (dump->left_ms >= 0) scratch_put_u64(&facts, (uint64_t)dump->left_ms);
	if (read_ms > 0) {
		scratch_puts(&facts, SLICE("@"));
		scratch_put_u64(&facts, read_ms);
	}
	if (dump->usage != USAGE_NONE) {
		scratch_put(&facts, &usage_letters[dump->usage], 1);
		scratch_put_u64(&facts, dump->usage_value);
	}
	resp_put_bulk(out, facts.n ? scratch_slice(&facts) : SLICE(""));
	scratch_fini(&facts);
	resp_put_head(out, '$', dump->value.n - 2);
	scratch_puts(out, dump->value);
}

bool redis_batch_read_drop(struct slice reply, uint64_t *cursor_out, uint64_t *epoch_out)
{
	struct resp_cursor rest;
	int64_t epoch = 0;
	if (!resp_enter(reply, &rest) || rest.left != 2) return false;
	if (!slice_number(resp_text(resp_next(&rest)), cursor_out)) return false;
	if (!resp_integer(resp_next(&rest), &epoch) || epoch < 0) return false;
	*epoch_out = (uint64_t)epoch;
	return true;
}
