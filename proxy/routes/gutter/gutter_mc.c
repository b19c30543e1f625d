#include "proxy/routes/gutter/gutter_mc.h"

#include "common/base/clock.h"
#include "common/proto/memcached/codec_mc.h"
#include "proxy/spool/spool_delete.h"

/* --- requests ------------------------------------------------------------------------------ */

static void put_names(const struct pool_spec *pool, const struct gutter_keys *keys,
		      struct scratch *out)
{
	for (uint32_t i = 0; i < keys->count; i++) {
		scratch_puts(out, SLICE(" "));
		gutter_name_put(pool, keys->at[i].key, out);
	}
}

/* Append a `get` or `gets` for the gutter keys. The exception is a `gat` or `gats` with an expiry
 * in the past. That command must delete its keys, so it stays a `gat` or `gats`. */
static const struct op_info *put_read(const struct pool_spec *pool, const struct op_info *info,
				      const struct gutter_keys *keys, struct scratch *out)
{
	const bool has_cas = info->id == MC_GETS || info->id == MC_GATS;
	if (keys->at[0].change == CHANGE_DELETE) {
		scratch_printf(out, "%s -1", info->name);
	} else {
		info = has_cas ? &(info->tags ? mc_tagged_ops : mc_ops)[MC_GETS] : &mc_ops[MC_GET];
		scratch_puts(out, slice_of(info->name));
	}
	put_names(pool, keys, out);
	scratch_puts(out, SLICE("\r\n"));
	return info;
}

/* True if this flag of a meta command sets a future expiry without writing a value. */
static bool prolongs(const struct op_info *info, struct slice flag)
{
	return flag.p[0] == 'T' && info->id != MC_MS &&
	       gutter_mc_ttl_ms((struct slice){ flag.p + 1, flag.n - 1 }) > 0;
}

/* Append `head`, with its key replaced by the gutter key. Leave out the flags that could extend the
 * TTL without writing a value. */
static void put_renamed(const struct pool_spec *pool, const struct op_info *info, struct slice head,
			const struct gutter_keys *keys, struct scratch *out)
{
	const char *end = memchr(head.p, '\r', head.n);
	struct slice rest = { head.p, (size_t)(end - head.p) };
	struct scratch name = { 0 };
	gutter_name_put(pool, keys->at[0].key, &name);
	scratch_puts(out, mc_next_word(&rest));
	scratch_puts(out, SLICE(" "));
	mc_next_word(&rest);
	if (keys->decoded.n > 0) mc_put_base64(scratch_slice(&name), out);
	else scratch_puts(out, scratch_slice(&name));
	for (struct slice word; (word = mc_next_word(&rest)).n > 0;) {
		if (mc_shape_is_meta(info->shape) && prolongs(info, word)) continue;
		scratch_puts(out, SLICE(" "));
		scratch_puts(out, word);
	}
	scratch_put(out, end, (size_t)(head.p + head.n - end));
	scratch_fini(&name);
}

const struct op_info *gutter_mc_put_request(const struct pool_spec *pool,
					    const struct op_info *info, struct slice head,
					    const struct gutter_keys *keys, struct scratch *out)
{
	if (mc_shape_is_values(info->shape) || (info->id == MC_TOUCH && keys->at[0].ttl_ms > 0))
		return put_read(pool, info, keys, out);
	struct scratch renamed = { 0 };
	put_renamed(pool, info, head, keys, mc_has_exptime(info) ? &renamed : out);
	if (mc_has_exptime(info))
		mc_put_exptime(info, scratch_slice(&renamed),
			       (int32_t)(gutter_value_ms(pool) / 1000), true,
			       clock_wall_us() / 1000000, out);
	scratch_fini(&renamed);
	return info;
}

/* --- replies ------------------------------------------------------------------------------- */

/* Append the VALUE blocks in `rest`, and replace each gutter key by the client's key. memcached
 * returns the values in the order of the requested keys, so one pass is enough. */
static void put_values(const struct pool_spec *pool, const struct gutter_keys *keys,
		       struct slice rest, struct scratch *out)
{
	struct scratch name = { 0 };
	struct mc_value v;
	for (uint32_t i = 0; i < keys->count && mc_read_value(rest, &v); i++) {
		scratch_clear(&name);
		gutter_name_put(pool, keys->at[i].key, &name);
		if (!slice_eq(v.key, scratch_slice(&name))) continue;
		const size_t bytes = (size_t)(v.body.p + v.body.n - rest.p);
		mc_rename_keys(&mc_ops[MC_GET], (struct slice){ rest.p, bytes }, MC_WHOLE_KEY,
			       keys->at[i].key, out);
		rest = (struct slice){ rest.p + bytes, rest.n - bytes };
	}
	scratch_puts(out, rest);
	scratch_fini(&name);
}

/* Append the reply to a meta command, and replace the gutter key by the client's key. The reply has
 * the gutter key either in base64 or as plain text, depending on how the item was stored. The
 * client's key gets the same encoding. */
static bool put_meta(const struct pool_spec *pool, const struct op_info *info, struct slice key,
		     struct slice reply, struct scratch *out)
{
	const char *end = memchr(reply.p, '\r', reply.n);
	struct scratch name = { 0 }, encoded = { 0 };
	gutter_name_put(pool, key, &name);
	mc_put_base64(key, &encoded);
	const bool is_plain = end && memmem(reply.p, (size_t)(end - reply.p), name.p, name.n);
	const bool names_key = mc_rename_keys(info, reply, MC_WHOLE_KEY,
					      is_plain ? key : scratch_slice(&encoded), out);
	scratch_fini(&name);
	scratch_fini(&encoded);
	return names_key;
}

bool gutter_mc_put_reply(const struct pool_spec *pool, const struct op_info *info,
			 const struct gutter_keys *keys, struct slice reply, struct scratch *out)
{
	if (mc_shape_is_meta(info->shape)) return put_meta(pool, info, keys->at[0].key, reply, out);
	const bool has_value = slice_begins(reply, SLICE("VALUE "));
	if (info->id == MC_TOUCH && (has_value || slice_eq(reply, SLICE("END\r\n")))) {
		scratch_puts(out, has_value ? SLICE("TOUCHED\r\n") : SLICE("NOT_FOUND\r\n"));
		return true;
	}
	if (has_value) put_values(pool, keys, reply, out);
	return has_value;
}
