#include "common/proto/memcached/codec_mc_racks.h"

#include <assert.h>
#include <xxhash.h>

#include "common/proto/memcached/codec_mc.h"

/* WORDS_MAX covers the verb, the key, the size, and the flags of a meta command. FIRST_FLAG and
 * CAS_TOKEN are positions of words in the command line. */
enum { WORDS_MAX = 3 + MC_META_FLAGS_MAX, FIRST_FLAG = 2, CAS_TOKEN = 5 };

/* The flag of a meta command with this letter; p is NULL if there is none. */
static struct slice find_flag(const struct op_info *info, struct slice head, char letter)
{
	struct slice words[WORDS_MAX];
	const uint32_t count =
	    mc_shape_is_meta(info->shape) ? mc_split_line(head, WORDS_MAX, words) : 0;
	for (uint32_t i = FIRST_FLAG; i < count; i++)
		if (words[i].n > 0 && words[i].p[0] == letter) return words[i];
	return (struct slice){ 0 };
}

bool mc_asks_for_token(const struct op_info *info, struct slice head)
{
	return info->id == MC_GETS || info->id == MC_GATS || find_flag(info, head, 'c').p != NULL;
}

bool mc_reads_if_changed(const struct op_info *info, struct slice head)
{
	return info->id == MC_MG && find_flag(info, head, 'C').p != NULL;
}

bool mc_reads_and_writes(const struct op_info *info, struct slice head)
{
	return info->id == MC_GAT || info->id == MC_GATS ||
	       (info->id == MC_MG && head.n > 0 && find_flag(info, head, 'T').p != NULL);
}

bool mc_has_token(const struct op_info *info, struct slice head)
{
	return info->id == MC_CAS ||
	       (info->access == OP_WRITE && find_flag(info, head, 'C').p != NULL);
}

/* Append `text` without `word` and the space before it. `word` must point into `text`. */
static void put_without(struct slice text, struct slice word, struct scratch *out)
{
	assert(word.p);
	const char *behind = word.p + word.n;
	scratch_put(out, text.p, (size_t)(word.p - 1 - text.p));
	scratch_put(out, behind, (size_t)(text.p + text.n - behind));
}

const struct op_info *mc_put_without_token(const struct op_info *info, struct slice head,
					   struct scratch *out)
{
	struct slice words[CAS_TOKEN + 1];
	if (info->id != MC_CAS) {
		put_without(head, find_flag(info, head, 'C'), out);
		return info->id == MC_MG ? info : &mc_ops[info->id];
	}
	mc_split_line(head, CAS_TOKEN + 1, words);
	scratch_puts(out, SLICE("set"));
	put_without((struct slice){ head.p + words[0].n, head.n - words[0].n }, words[CAS_TOKEN],
		    out);
	return &mc_ops[MC_SET];
}

enum mc_token_result mc_token_result_of(struct slice reply)
{
	if (slice_begins(reply, SLICE("STORED")) || slice_begins(reply, SLICE("HD")) ||
	    slice_begins(reply, SLICE("VA ")))
		return MC_TOKEN_FITS;
	return slice_begins(reply, SLICE("NOT_FOUND")) || slice_begins(reply, SLICE("NF"))
		   ? MC_TOKEN_NO_KEY
		   : MC_TOKEN_REFUSED;
}

uint64_t mc_reply_digest(const struct op_info *info, struct slice reply)
{
	struct mc_value value;
	struct mc_item item = { 0 };
	if (mc_shape_is_values(info->shape) && mc_read_value(reply, &value))
		return XXH3_64bits_withSeed(value.body.p, value.body.n, value.flags);
	/* Replies to `me` are specific to one server, so treat them all as equal. */
	if (info->id == MC_ME && slice_begins(reply, SLICE("ME "))) return 0;
	if (mc_shape_is_meta(info->shape)) mc_item_parse(reply, &item);
	if (item.code[0] == 0) return XXH3_64bits(reply.p, reply.n);
	const uint64_t seed = XXH3_64bits_withSeed(item.code, sizeof(item.code), item.client);
	return XXH3_64bits_withSeed(item.value.p, item.value.n, seed);
}
