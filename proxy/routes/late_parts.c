#include "proxy/routes/late_parts.h"

#include "common/proto/redis/codec_resp.h"

bool late_parts_announces(const struct op_info *info)
{
	switch (info->id) {
	case RESP_LPUSH:
	case RESP_LPUSHX:
	case RESP_RPUSH:
	case RESP_RPUSHX:
	case RESP_LMOVE:
	case RESP_LMOVEM:
	case RESP_RPOPLPUSH:
	case RESP_XADD:
	case RESP_ZADD:
	case RESP_ZMOVE:
	case RESP_ZMOVEMEMBER:
	case RESP_PUBLISH:
	case RESP_SPUBLISH: return true;
	default: return false;
	}
}

uint32_t late_parts_find(const struct request *req, const struct command *cmd,
			 const uint16_t *part_of, const struct route *const *leaves,
			 uint32_t part_count, bool *late_out)
{
	struct parser p = { .learnt = req->view->core->parser.learnt };
	struct command each;
	for (uint32_t part = 0; part < part_count; part++) late_out[part] = false;
	for (uint32_t i = 0; i < cmd->key_count; i++) {
		struct slice text = cmd->argv[cmd->first_key + i * cmd->key_step + 1];
		if (resp_next_command(&p, &req->pool->limits, &text, &each) &&
		    late_parts_announces(each.info))
			late_out[part_of[i]] = true;
	}
	parser_fini(&p);

	/* A route with `per_key` gets each command as a separate part, so several parts may reach
	 * the same server. Those parts must keep their order. So once such a part is late, each
	 * following part with `per_key` is late too. */
	uint32_t count = 0;
	bool is_behind = false;
	for (uint32_t part = 0; part < part_count; part++) {
		if (leaves[part]->per_key) is_behind = late_out[part] |= is_behind;
		count += late_out[part];
	}
	return count < part_count ? count : 0;
}
