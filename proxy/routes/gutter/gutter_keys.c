#include "proxy/routes/gutter/gutter_keys.h"

#include "common/base/clock.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/codec_resp.h"
#include "common/proto/redis/resp_effects.h"

#define FOR_EVER UINT64_MAX

static void add(struct gutter_keys *keys, struct gutter_key key)
{
	scratch_put(&keys->list, &key, sizeof(key));
	keys->at = (struct gutter_key *)(void *)keys->list.p;
	keys->count++;
}

/* --- memcached ----------------------------------------------------------------------------- */

uint64_t gutter_mc_ttl_ms(struct slice exptime)
{
	int32_t asked = 0;
	bool is_plain = true;
	if (!mc_parse_exptime(exptime, &asked, &is_plain) || asked == 0) return FOR_EVER;
	const int64_t left_s = mc_seconds_left(asked, clock_wall_us() / 1000000);
	return left_s > 0 ? (uint64_t)left_s * 1000 : 0;
}

/* Record the TTL that the command sets. If the expiry time is in the past, the command counts as a
 * delete. */
static void set_ttl(struct gutter_key *k, struct slice exptime)
{
	k->ttl_ms = gutter_mc_ttl_ms(exptime);
	if (k->ttl_ms == 0) k->change = CHANGE_DELETE;
}

static void read_meta(struct gutter_keys *keys, const struct op_info *info, struct slice rest,
		      struct gutter_key k)
{
	k.key = mc_next_word(&rest);
	for (struct slice flag; (flag = mc_next_word(&rest)).n > 0;) {
		if (flag.p[0] == 'b' && keys->decoded.n == 0 && mc_base64(k.key, &keys->decoded))
			k.key = scratch_slice(&keys->decoded);
		if (flag.p[0] == 'C' || (flag.p[0] == 'M' && !slice_eq(flag, SLICE("MS"))))
			k.replaces = false;
		if (info->id == MC_MS && slice_eq(flag, SLICE("ME"))) k.takes_lock = true;
		if (flag.p[0] == 'T' && (info->id == MC_MG || info->id == MC_MA))
			set_ttl(&k, (struct slice){ flag.p + 1, flag.n - 1 });
	}
	add(keys, k);
}

static void read_mc(struct gutter_keys *keys, const struct op_info *info, struct slice head)
{
	const enum op_group group = mc_group(info);
	const char *end = memchr(head.p, '\r', head.n);
	if (!end || (group == OP_NO_GROUP && info->id != MC_TOUCH)) return;
	struct slice rest = { head.p, (size_t)(end - head.p) };
	struct gutter_key k = { .change = CHANGE_NONE };
	if (group == OP_UPDATE_LIKE || group == OP_ARITHMETIC_LIKE) k.change = CHANGE_WRITE;
	if (group == OP_DELETE_LIKE) k.change = CHANGE_DELETE;
	k.replaces = info->id == MC_SET || info->id == MC_REPLACE || info->id == MC_MS;
	k.takes_lock = info->id == MC_ADD;
	keys->is_taken = true;
	mc_next_word(&rest); /* the verb */
	if (mc_shape_is_meta(info->shape)) {
		read_meta(keys, info, rest, k);
	} else if (mc_shape_is_values(info->shape)) {
		if (mc_has_exptime(info)) set_ttl(&k, mc_next_word(&rest));
		while ((k.key = mc_next_word(&rest)).n > 0) add(keys, k);
	} else {
		k.key = mc_next_word(&rest);
		if (info->id == MC_TOUCH) set_ttl(&k, mc_next_word(&rest));
		add(keys, k);
	}
}

/* --- Redis --------------------------------------------------------------------------------- */

enum time_form { IN_SECONDS, IN_MS, AT_SECOND, AT_MS };

/* Convert a command's time argument to a TTL in ms. Returns 0 if the time is in the past, or if the
 * argument is not a number. In the second case the server will reject the command. */
static uint64_t ttl_of(struct slice number, enum time_form form)
{
	uint64_t n = 0;
	if (!resp_count(number, INT64_MAX, &n)) return 0;
	if (form == IN_SECONDS || form == AT_SECOND) n = n < INT64_MAX / 1000 ? n * 1000 : 0;
	const uint64_t now_ms = form >= AT_SECOND ? clock_wall_us() / 1000 : 0;
	return n > now_ms ? n - now_ms : 0;
}

static uint64_t getex_ttl_ms(const struct command *cmd)
{
	static const char *const options[] = { "ex", "px", "exat", "pxat" };
	if (cmd->argc == 2 || (cmd->argc == 3 && resp_is(cmd->argv[2], "persist"))) return FOR_EVER;
	for (enum time_form form = IN_SECONDS; cmd->argc == 4 && form <= AT_MS; form++)
		if (resp_is(cmd->argv[2], options[form])) return ttl_of(cmd->argv[3], form);
	return 0;
}

uint64_t gutter_redis_ttl_ms(const struct command *cmd)
{
	switch (cmd->info->id) {
	case RESP_EXPIRE: return ttl_of(cmd->argv[2], IN_SECONDS);
	case RESP_PEXPIRE: return ttl_of(cmd->argv[2], IN_MS);
	case RESP_EXPIREAT: return ttl_of(cmd->argv[2], AT_SECOND);
	case RESP_PEXPIREAT: return ttl_of(cmd->argv[2], AT_MS);
	case RESP_PERSIST: return FOR_EVER;
	case RESP_GETEX: return getex_ttl_ms(cmd);
	default: return 0;
	}
}

static bool replaces(const struct command *cmd)
{
	const uint16_t id = cmd->info->id;
	if (id == RESP_SET || id == RESP_MSETEX) return !resp_may_keep_value(cmd);
	return id == RESP_SETEX || id == RESP_PSETEX || id == RESP_MSET || id == RESP_GETSET;
}

/* Fill in `*k` with the command's effect on its keys. Returns false if the gutter does not support
 * the command. */
static bool read_change(const struct command *cmd, struct gutter_key *k)
{
	k->ttl_ms = gutter_redis_ttl_ms(cmd);
	switch (cmd->info->id) {
	case RESP_MULTI:
	case RESP_EXEC:
	case RESP_EXISTS:
	case RESP_TOUCH:
	case RESP_TTL:
	case RESP_PTTL:
	case RESP_EXPIRETIME:
	case RESP_PEXPIRETIME: return true;
	case RESP_EXPIRE:
	case RESP_PEXPIRE:
	case RESP_EXPIREAT:
	case RESP_PEXPIREAT:
	case RESP_PERSIST:
	case RESP_GETEX:
	case RESP_GETDEL:
	case RESP_DEL:
	case RESP_UNLINK:
		if (k->ttl_ms == 0) k->change = CHANGE_DELETE;
		return true;
	/* A DELEX with a condition may leave the gutter value in place, so it counts as a write. */
	case RESP_DELEX: k->change = cmd->argc == 2 ? CHANGE_DELETE : CHANGE_WRITE; return true;
	default:
		if (resp_command_of(cmd->info)->group != GROUP_STRING) return false;
		if (cmd->info->access == OP_WRITE) k->change = CHANGE_WRITE;
		k->replaces = replaces(cmd);
		k->takes_lock = resp_takes_lock(cmd);
		return true;
	}
}

static void read_redis(struct gutter_keys *keys, const struct request *req, struct slice rest)
{
	struct parser p = { .learnt = req->view->core->parser.learnt };
	struct command cmd;
	keys->is_taken = true;
	while (resp_next_command(&p, &req->pool->limits, &rest, &cmd)) {
		struct gutter_key k = { .change = CHANGE_NONE };
		const bool is_known = cmd.info->route != OP_REFUSED;
		const bool is_taken = is_known && read_change(&cmd, &k);
		keys->is_taken &= is_taken;
		k.invalidates_value = !is_taken && cmd.info->access == OP_WRITE;
		for (uint32_t i = 0; is_known && i < cmd.key_count; i++) {
			k.key = command_key(&cmd, i);
			add(keys, k);
		}
	}
	keys->is_taken &= rest.n == 0;
	parser_fini(&p);
}

/* --- both ---------------------------------------------------------------------------------- */

void gutter_keys_read(struct gutter_keys *keys, const struct request *req,
		      const struct op_info *info, struct slice head)
{
	*keys = (struct gutter_keys){ 0 };
	if (req->pool->spec->protocol == PROTOCOL_REDIS) read_redis(keys, req, head);
	else read_mc(keys, info, head);
	keys->is_taken &= keys->count > 0;
}

void gutter_keys_fini(struct gutter_keys *keys)
{
	scratch_fini(&keys->list);
	scratch_fini(&keys->decoded);
}
