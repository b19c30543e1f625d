#include "proxy/redis/reply.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/clock.h"

void put_error(struct local_reply *a, const char *format, ...)
{
	char text[RESP_ERROR_MAX];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	for (char *c = text; *c; c++)
		if (*c == '\r' || *c == '\n') *c = ' ';
	scratch_printf(a->out, "-%s\r\n", text);
}

void put_status(struct local_reply *a, const char *text)
{
	scratch_printf(a->out, "+%s\r\n", text);
}

void put_int(struct local_reply *a, int64_t v)
{
	scratch_printf(a->out, ":%lld\r\n", (long long)v);
}

void put_bulk(struct local_reply *a, const char *text)
{
	resp_put_bulk(a->out, slice_of(text));
}

static bool is_resp3(const struct local_reply *a)
{
	return a->env->session->resp == 3;
}

void put_nil(struct local_reply *a)
{
	scratch_puts(a->out, is_resp3(a) ? SLICE("_\r\n") : SLICE("$-1\r\n"));
}

void put_array(struct local_reply *a, uint64_t n)
{
	resp_put_head(a->out, '*', n);
}

void put_map(struct local_reply *a, uint64_t pairs)
{
	resp_put_head(a->out, is_resp3(a) ? '%' : '*', is_resp3(a) ? pairs : pairs * 2);
}

void put_set(struct local_reply *a, uint64_t n)
{
	resp_put_head(a->out, is_resp3(a) ? '~' : '*', n);
}

void put_text(struct local_reply *a, struct slice text)
{
	if (!is_resp3(a)) {
		resp_put_bulk(a->out, text);
		return;
	}
	resp_put_head(a->out, '=', text.n + 4);
	scratch_puts(a->out, SLICE("txt:"));
	scratch_puts(a->out, text);
	scratch_puts(a->out, SLICE("\r\n"));
}

void local_version_text(const struct local_env *env, char out[REDIS_VERSION_BYTES])
{
	/* Clients need a version even if no server has told one yet. */
	if (env->redis_version == 0) snprintf(out, REDIS_VERSION_BYTES, "7.0.15");
	else redis_version_text(env->redis_version, out);
}

bool arg_integer(struct slice s, int64_t *value_out)
{
	uint64_t v;
	bool negative = s.n > 1 && s.p[0] == '-';
	const struct slice digits = negative ? (struct slice){ s.p + 1, s.n - 1 } : s;
	/* There is one negative number more than positive ones, and no -0. */
	if (!resp_count(digits, (uint64_t)INT64_MAX + negative, &v) || (negative && v == 0))
		return false;
	*value_out = (int64_t)(negative ? 0 - v : v);
	return true;
}

const char *arg_timeout_error(long double ms)
{
	const uint64_t now_ms = clock_wall_us() / 1000;
	if (ms < 0) return "-ERR timeout is negative\r\n";
	return ms > (long double)(INT64_MAX - now_ms) ? "-ERR timeout is out of range\r\n" : NULL;
}

uint64_t arg_timeout_us(long double ms)
{
	return ms * 1000 < (long double)INT64_MAX / 2 ? (uint64_t)(ms * 1000) : 0;
}
