#include "common/proto/greeting.h"

#include "common/model/pool/credentials.h"
#include "common/proto/memcached/codec_mc.h"
#include "common/proto/redis/resp_commands.h"

enum greeting_step greeting_step_of(const struct pool_spec *pool, const struct server_spec *server,
				    const struct op_info *info)
{
	if (pool->protocol == PROTOCOL_MEMCACHED) {
		if (info->id == MC_INCARNATION) return GREETING_STATS;
		return info->id == MC_PROBE ? GREETING_VERSION : GREETING_NEEDED;
	}
	switch (info->id) {
	case RESP_AUTH: return credentials_of(pool, server).user ? GREETING_NEEDED : GREETING_AUTH;
	case RESP_HELLO: return GREETING_HELLO;
	case RESP_SETNAME: return GREETING_SETNAME;
	case RESP_OWN_ID: return GREETING_ID;
	case RESP_KILL_ID: return GREETING_KILL;
	default: return GREETING_NEEDED;
	}
}

const char *greeting_step_name(enum greeting_step step)
{
	switch (step) {
	case GREETING_AUTH: return "AUTH";
	case GREETING_HELLO: return "HELLO";
	case GREETING_SETNAME: return "CLIENT SETNAME";
	case GREETING_ID: return "CLIENT ID";
	case GREETING_KILL: return "CLIENT KILL";
	case GREETING_STATS: return "stats";
	case GREETING_VERSION: return "version";
	case GREETING_NEEDED: break;
	}
	return "the greeting";
}

const struct op_info *greeting_next(const struct codec *codec, const struct pool_spec *pool,
				    const struct server_spec *server,
				    const struct greeting_quirks *quirks, const char *client_name,
				    uint8_t resp, uint32_t *n, struct scratch *out)
{
	const struct pool_spec login = pool_spec_for_server(pool, server);
	const unsigned left_out = quirks->left_out & ~(unsigned)GREETING_HELLO;
	const struct op_info *info = codec->handshake(&login, client_name, resp, *n, out);
	while (info && (greeting_step_of(pool, server, info) & left_out)) {
		scratch_clear(out);
		info = codec->handshake(&login, client_name, resp, ++*n, out);
	}
	/* cppcheck-suppress returnDanglingLifetime ; it is a row of the codec's static table */
	return info;
}

void greeting_on_reply(struct greeting_quirks *quirks, enum greeting_step step)
{
	quirks->suspected &= (uint8_t)~step;
}

bool greeting_on_hangup(struct greeting_quirks *quirks, enum greeting_step step)
{
	const bool is_second = (quirks->suspected & step) != 0;
	quirks->suspected |= (uint8_t)step;
	if (is_second) quirks->left_out |= (uint8_t)step;
	return is_second;
}

bool greeting_needs_no_password(struct slice reply)
{
	/* Redis since 6.0; older ones and twemproxy; servers that do not know AUTH. */
	return slice_begins(reply, SLICE("-ERR AUTH <password> called without any password")) ||
	       slice_begins(reply, SLICE("-ERR Client sent AUTH, but no password is set")) ||
	       slice_begins(reply, SLICE("-ERR unknown command"));
}
