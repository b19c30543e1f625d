#include "common/proto/memcached/codec_mc.h"
#include "common/proto/memcached/codec_mc_binary.h"

#include <inttypes.h>

enum { MC_INDENT_MAX = 100 /* blanks before a read that may be long; memcached's own figure */ };

static const struct slice line_too_long = SLICE("CLIENT_ERROR line too long\r\n");
static const struct slice too_many_keys = SLICE("CLIENT_ERROR too many keys\r\n");

/* --- what every parser uses ---------------------------------------------------------------- */

enum parse_result mc_refuse(struct mc_request *r, enum parse_result how, struct slice text)
{
	if (r->limits->refusals == WORDING_MCROUTER) how = mc_refusal_of_mcrouter(r, how, &text);
	r->cmd->consumed = r->line_n;
	r->cmd->error = r->cmd->flags & CMD_NOREPLY ? SLICE("") : text;
	return how;
}

void mc_args_split(struct mc_request *r, struct mc_args *args)
{
	args->n = 0;
	args->clean = true;
	const char *p = r->args;
	while (p < r->end) {
		const char *arg = ++p; /* behind the blank */
		while ((p = mc_span(p, r->end)) < r->end && *p != ' ') {
			args->clean = false;
			p++;
		}
		if (p == arg) {
			r->plain = false;
			continue;
		}
		if (args->n < MC_ARGS_MAX) args->v[args->n] = (struct slice){ arg, p - arg };
		args->n++;
	}
}

void mc_args_noreply(struct mc_request *r, const struct mc_args *args)
{
	if (args->n == 0 || args->n > MC_ARGS_MAX) return;
	if (slice_eq(args->v[args->n - 1], SLICE("noreply"))) r->cmd->flags |= CMD_NOREPLY;
}

void mc_set_key(struct mc_request *r, struct slice key)
{
	struct slice *argv = parser_argv(r->parser, 2);
	argv[0] = r->verb;
	argv[1] = key;
	r->cmd->key = key;
	r->cmd->argv = argv;
	r->cmd->argc = 2;
	r->cmd->first_key = r->cmd->key_step = r->cmd->key_count = 1;
}

enum parse_result mc_set_head(struct mc_request *r)
{
	r->cmd->consumed = r->line_n;
	r->cmd->head = (struct slice){ r->data, r->line_n };
	return PARSE_OK;
}

enum parse_result mc_cut_head(struct mc_request *r, struct slice last)
{
	scratch_clear(&r->parser->tmp);
	scratch_put(&r->parser->tmp, r->data, last.p + last.n - r->data);
	return mc_rebuilt(r);
}

struct scratch *mc_rebuild(struct mc_request *r)
{
	struct scratch *out = &r->parser->tmp;
	scratch_clear(out);
	scratch_puts(out, r->verb);
	return out;
}

void mc_rebuild_arg(struct scratch *out, struct slice arg)
{
	char *p = scratch_reserve(out, arg.n + 1);
	*p = ' ';
	memcpy(p + 1, arg.p, arg.n);
	out->n += arg.n + 1;
}

void mc_rebuild_u64(struct scratch *out, uint64_t v)
{
	scratch_put(out, " ", 1);
	scratch_put_u64(out, v);
}

void mc_put_token(struct scratch *out, uint64_t v)
{
	scratch_printf(out, "%020" PRIu64, v);
}

enum parse_result mc_tagged(struct mc_request *r, enum parse_result result)
{
	if (r->limits->cas_tags) r->cmd->info = &mc_tagged_ops[r->row->info->id];
	return result;
}

void mc_rebuild_i64(struct scratch *out, int64_t v)
{
	scratch_put(out, v < 0 ? " -" : " ", v < 0 ? 2 : 1);
	scratch_put_u64(out, v < 0 ? -(uint64_t)v : (uint64_t)v);
}

enum parse_result mc_rebuilt(struct mc_request *r)
{
	scratch_put(&r->parser->tmp, "\r\n", 2);
	r->cmd->consumed = r->line_n;
	r->cmd->head = scratch_slice(&r->parser->tmp);
	return PARSE_OK;
}

/* --- reads --------------------------------------------------------------------------------- */

/* The keys of a read, from `p` on; `fixed` arguments are in argv already. */
static enum parse_result mc_parse_keys(struct mc_request *r, const char *p, uint32_t fixed)
{
	struct parser *parser = r->parser;
	struct slice *argv = parser_argv(parser, fixed + 1);
	const uint64_t most = (uint64_t)fixed + r->limits->args_max;
	uint64_t room = parser->argv_cap < most ? parser->argv_cap : most;
	uint32_t argc = fixed;
	const char *const end = r->end;
	while (p < end) {
		const char *key = ++p; /* behind the blank */
		p = mc_span(p, end);
		size_t n = p - key;
		if (n > MC_KEY_MAX || (p < end && *p != ' '))
			return mc_refuse(r, PARSE_ERROR, MC_BAD_FORMAT);
		if (n == 0) {
			r->plain = false;
			continue;
		}
		if (argc == room) {
			if (argc == most) return mc_refuse(r, PARSE_ERROR, too_many_keys);
			argv = parser_grow_argv(parser, argc + 1);
			room = parser->argv_cap < most ? parser->argv_cap : most;
		}
		argv[argc++] = (struct slice){ key, n };
	}
	struct command *cmd = r->cmd;
	cmd->argv = argv;
	cmd->argc = argc;
	cmd->first_key = fixed;
	cmd->key_step = 1;
	cmd->key_count = argc - fixed;
	if (cmd->key_count > 0) cmd->key = argv[fixed];
	return PARSE_OK;
}

/* The line in canonical form; argv must be complete, and its arguments canonical. */
static enum parse_result mc_rebuild_read(struct mc_request *r)
{
	struct scratch *out = mc_rebuild(r);
	for (uint32_t i = 1; i < r->cmd->argc; i++) mc_rebuild_arg(out, r->cmd->argv[i]);
	return mc_rebuilt(r);
}

enum parse_result mc_parse_get(struct mc_request *r)
{
	parser_argv(r->parser, 2)[0] = r->verb;
	enum parse_result result = mc_parse_keys(r, r->args, 1);
	if (result != PARSE_OK) return result;
	if (r->cmd->key_count == 0) return mc_refuse(r, PARSE_ERROR, MC_ERROR);
	return r->plain ? mc_set_head(r) : mc_rebuild_read(r);
}

enum parse_result mc_parse_gets(struct mc_request *r)
{
	return mc_tagged(r, mc_parse_get(r));
}

/* The exptime in canonical form takes the place of the client's in the rebuilt line, and argv must
 * show it there, as parts of this command are made from argv. */
static enum parse_result mc_rebuild_gat(struct mc_request *r, int32_t exptime)
{
	struct scratch *out = mc_rebuild(r);
	size_t at = out->n + 1;
	mc_rebuild_i64(out, exptime);
	size_t n = out->n - at;
	for (uint32_t i = 2; i < r->cmd->argc; i++) mc_rebuild_arg(out, r->cmd->argv[i]);
	enum parse_result result = mc_rebuilt(r);
	r->parser->argv[1] = (struct slice){ r->cmd->head.p + at, n };
	return result;
}

enum parse_result mc_parse_gat(struct mc_request *r)
{
	const char *p = r->args;
	while (p < r->end && *p == ' ') p++;
	if (p - r->args > 1) r->plain = false;
	const char *stop = memchr(p, ' ', r->end - p);
	struct slice arg = { p, (stop ? stop : r->end) - p };
	if (arg.n == 0) return mc_refuse(r, PARSE_ERROR, MC_ERROR);
	int32_t exptime;
	if (!mc_parse_exptime(arg, &exptime, &r->plain))
		return mc_refuse(r, PARSE_ERROR, MC_BAD_EXPTIME);
	struct slice *argv = parser_argv(r->parser, 3);
	argv[0] = r->verb;
	argv[1] = arg;
	enum parse_result result = mc_parse_keys(r, arg.p + arg.n, 2);
	if (result != PARSE_OK) return result;
	/* memcached finds nothing to say against a gat of no keys. */
	if (r->cmd->key_count == 0) return mc_refuse(r, PARSE_ERROR, SLICE("END\r\n"));
	return r->plain ? mc_set_head(r) : mc_rebuild_gat(r, exptime);
}

enum parse_result mc_parse_gats(struct mc_request *r)
{
	return mc_tagged(r, mc_parse_gat(r));
}

/* --- what never reaches a server ----------------------------------------------------------- */

enum parse_result mc_parse_local(struct mc_request *r)
{
	struct mc_args args;
	mc_args_split(r, &args);
	uint32_t kept = args.n < MC_ARGS_MAX ? args.n : MC_ARGS_MAX;
	struct slice *argv = parser_argv(r->parser, kept + 1);
	argv[0] = r->verb;
	memcpy(argv + 1, args.v, kept * sizeof(*argv));
	r->cmd->argv = argv;
	r->cmd->argc = kept + 1;
	r->cmd->consumed = r->line_n;
	return PARSE_OK;
}

/* What only the servers know is asked of all of them. */
static enum parse_result mc_parse_stats(struct mc_request *r)
{
	struct mc_args args;
	uint64_t slab, limit;
	mc_args_split(r, &args);
	bool dump = args.n == 3 && slice_eq(args.v[0], SLICE("cachedump"));
	if (dump && (!mc_parse_u64(args.v[1], &slab, &r->plain) ||
		     !mc_parse_u64(args.v[2], &limit, &r->plain)))
		return mc_refuse(r, PARSE_ERROR, MC_BAD_FORMAT);
	if (!dump && !(args.n == 1 && mc_are_server_stats(args.v[0]))) return mc_parse_local(r);
	r->cmd->info = &mc_ops[MC_SERVER_STATS];
	struct scratch *out = mc_rebuild(r);
	mc_rebuild_arg(out, args.v[0]);
	if (dump) {
		mc_rebuild_u64(out, slab);
		mc_rebuild_u64(out, limit);
	}
	return mc_rebuilt(r);
}

/* `metadump` lists keys, and is asked of all servers. What else the crawler can do is refused. */
static enum parse_result mc_parse_crawler(struct mc_request *r)
{
	struct mc_args args;
	mc_args_split(r, &args);
	if (args.n != 2 || !slice_eq(args.v[0], SLICE("metadump"))) return mc_parse_refused(r);
	r->cmd->info = &mc_ops[MC_KEY_LIST];
	struct scratch *out = mc_rebuild(r);
	mc_rebuild_arg(out, args.v[0]);
	mc_rebuild_arg(out, args.v[1]);
	return mc_rebuilt(r);
}

enum parse_result mc_parse_quit(struct mc_request *r)
{
	r->cmd->flags |= CMD_CLOSE;
	return mc_parse_local(r);
}

enum parse_result mc_parse_refused(struct mc_request *r)
{
	return mc_refuse(r, PARSE_OK, r->row->refusal);
}

/* lease-set KEY TOKEN FLAGS EXPTIME BYTES: mcrouter's clients may send it, and only Meta's own
 * servers know it. Its value is still no command. */
static enum parse_result mc_parse_lease_set(struct mc_request *r)
{
	struct mc_args args;
	uint32_t bytes;
	mc_args_split(r, &args);
	mc_args_noreply(r, &args);
	if (args.n == (r->cmd->flags & CMD_NOREPLY ? 6 : 5) && !mc_key_is_missing(r) &&
	    mc_parse_length(args.v[4], &bytes, &r->plain))
		return mc_refuse_body(r, bytes, r->row->refusal);
	return mc_refuse(r, PARSE_FATAL, r->row->refusal);
}

/* --- finding the line ---------------------------------------------------------------------- */

/* Some other protocol, told by its first byte: a memcached line never begins with these. */
static bool mc_is_foreign(char first, struct slice *error_out)
{
	switch ((unsigned char)first) {
	case 0x16: /* a TLS hello */ *error_out = SLICE(""); return true;
	case '*': *error_out = SLICE("-ERR this port speaks memcached, not Redis\r\n"); return true;
	}
	return false;
}

/* Only the reads may be long. Decided by what the first MC_LINE_MAX bytes show. */
static bool mc_is_read(const char *data, size_t n)
{
	static const char *const reads[] = { "get ", "gets ", "gat ", "gats " };
	const char *p = data, *end = data + n;
	while (p < end && *p == ' ' && p - data < MC_INDENT_MAX) p++;
	for (size_t i = 0; i < sizeof(reads) / sizeof(reads[0]); i++) {
		size_t len = strlen(reads[i]);
		if ((size_t)(end - p) >= len && memcmp(p, reads[i], len) == 0) return true;
	}
	return false;
}

static bool mc_line_fits(const struct codec_limits *limits, const char *data, size_t n)
{
	if (n <= MC_LINE_MAX) return true;
	if (!mc_is_read(data, MC_LINE_MAX)) return false;
	return n <= limits->request_max_bytes;
}

/* No newline yet. */
static enum parse_result mc_line_incomplete(const struct codec_limits *limits, const char *data,
					    size_t n, struct parse_resume *resume,
					    struct command *cmd)
{
	*cmd = (struct command){ .consumed = n };
	if (n > 0 && mc_is_foreign(data[0], &cmd->error)) return PARSE_FATAL;
	/* The newline will be one byte more. */
	if (!mc_line_fits(limits, data, n + 1)) {
		cmd->error = line_too_long;
		return PARSE_FATAL;
	}
	resume->at = n;
	return PARSE_NEED;
}

/* Not a verb: a browser, another protocol, or a mistake. */
static enum parse_result mc_unknown(struct mc_request *r)
{
	struct slice error;
	if (mc_is_foreign(r->data[0], &error)) return mc_refuse(r, PARSE_FATAL, error);
	const char *last = memrchr(r->data, ' ', r->end - r->data);
	if (last && r->end - last > 6 && memcmp(last + 1, "HTTP/", 5) == 0)
		return mc_refuse(r, PARSE_FATAL, SLICE(""));
	return mc_refuse(r, PARSE_ERROR, MC_ERROR);
}

static enum parse_result mc_parse_line(struct mc_request *r)
{
	const char *verb = r->data;
	while (verb < r->end && *verb == ' ') verb++;
	if (verb != r->data) r->plain = false;
	const char *p = verb;
	while (p < r->end && *p != ' ') p++;
	r->verb = (struct slice){ verb, p - verb };
	r->args = p;
	r->row = mc_verb_find(r->verb);
	if (!r->row) return mc_unknown(r);
	r->cmd->info = r->row->info;
	return r->row->parse(r);
}

/* Any request. Not inline: the registers that it needs would be saved for a plain get, too. */
__attribute__((noinline)) enum parse_result
mc_parse_any(struct parser *p, const struct codec_limits *limits, const char *data, size_t n,
	     struct parse_resume *resume, struct command *cmd, size_t *skip_out)
{
	if (n < resume->need || n == 0) return PARSE_NEED;
	if (mc_binary_begins(data[0])) return PARSE_BINARY;
	const char *newline = memchr(data + resume->at, '\n', n - resume->at);
	if (!newline) return mc_line_incomplete(limits, data, n, resume, cmd);
	zero_in_pieces(cmd, sizeof(*cmd));
	size_t line_n = newline - data + 1;
	bool crlf = line_n > 1 && newline[-1] == '\r';
	struct mc_request r = {
		.parser = p,
		.limits = limits,
		.data = data,
		.n = n,
		.resume = resume,
		.cmd = cmd,
		.skip_out = skip_out,
		.end = newline - crlf,
		.line_n = line_n,
		.plain = crlf,
	};
	if (mc_line_fits(limits, data, line_n)) return mc_parse_line(&r);
	struct slice error = line_too_long;
	mc_is_foreign(data[0], &error);
	return mc_refuse(&r, PARSE_FATAL, error);
}

/* --- what most clients send most of the time, told by one look at each byte ---------------- */

/* Requests with one key that are complete and in canonical form are read in one pass. All others
 * are left to mc_parse_any(). */

/* Where the key ends that begins at `key`; NULL: it is none, or the bytes end with it. */
static inline const char *lone_key_end(const char *key, const char *end)
{
	const char *p = mc_span(key, end);
	return p > key && p - key <= MC_KEY_MAX && p < end ? p : NULL;
}

/* Read " 123", in canonical form and at most `max`, which has ten digits. Returns its end, or NULL.
 */
static inline const char *lone_number(const char *p, const char *end, uint64_t max, uint64_t *out)
{
	if (!p || p == end || *p != ' ') return NULL;
	const char *start = ++p;
	uint64_t v = 0;
	unsigned digit;
	while (p < end && (digit = (unsigned char)*p - '0') <= 9) {
		v = v * 10 + digit;
		p++;
	}
	*out = v;
	size_t digits = p - start;
	if (digits == 0 || digits > 10 || v > max) return NULL;
	return *start == '0' && digits > 1 ? NULL : p;
}

static inline bool lone_is_line_end(const char *p, const char *end)
{
	return end - p >= 2 && p[0] == '\r' && p[1] == '\n';
}

/* A command of this verb, which `data` begins with, and key; `end` is where it ends. */
static inline void lone_command(struct parser *p, enum mc_op id, const char *data, size_t verb_n,
				struct slice key, const char *end, struct command *cmd)
{
	struct slice *argv = parser_argv(p, 2);
	argv[0] = (struct slice){ data, verb_n };
	argv[1] = key;
	zero_in_pieces(cmd, sizeof(*cmd));
	cmd->info = &mc_ops[id];
	cmd->argv = argv;
	cmd->argc = 2;
	cmd->first_key = cmd->key_step = cmd->key_count = 1;
	cmd->key = key;
	cmd->consumed = end - data;
	cmd->head = (struct slice){ data, cmd->consumed };
}

/* "get KEY\r\n" */
static inline bool lone_get(struct parser *p, const char *data, size_t n, struct command *cmd)
{
	const char *key = data + 4, *end = lone_key_end(key, data + n);
	if (!end || !lone_is_line_end(end, data + n)) return false;
	lone_command(p, MC_GET, data, 3, (struct slice){ key, end - key }, end + 2, cmd);
	return true;
}

/* "set KEY flags exptime bytes\r\n" and so many bytes */
static inline bool lone_set(struct parser *p, const struct codec_limits *limits, const char *data,
			    size_t n, struct command *cmd)
{
	uint64_t flags, exptime, bytes;
	const char *key = data + 4, *end = data + n, *key_end = lone_key_end(key, end);
	const char *at = lone_number(key_end, end, UINT32_MAX, &flags);
	at = lone_number(at, end, INT32_MAX, &exptime);
	at = lone_number(at, end, INT32_MAX - 2, &bytes);
	if (!at || !lone_is_line_end(at, end) || bytes > limits->value_max_bytes) return false;
	const char *body = at + 2;
	if ((size_t)(end - body) < bytes + 2 || !lone_is_line_end(body + bytes, end)) return false;
	if ((size_t)(body - data) + bytes + 2 > limits->request_max_bytes) return false;
	lone_command(p, MC_SET, data, 3, (struct slice){ key, key_end - key }, body + bytes + 2,
		     cmd);
	if (bytes + 2 >= MC_BODY_APART) {
		cmd->head.n = body - data;
		cmd->body = (struct slice){ body, bytes + 2 };
	}
	return true;
}

/* The bit of a letter in a set of flags; 0 for most other bytes. */
static inline uint64_t flag_bit(char letter)
{
	const unsigned place = (unsigned char)letter - (unsigned)'A';
	return place < 64 ? UINT64_C(1) << place : 0;
}

/* "mg KEY FLAGS\r\n", with flags that only ask for something, or an opaque token */
static inline bool lone_meta_get(struct parser *p, const struct codec_limits *limits,
				 const char *data, size_t n, struct command *cmd)
{
	const uint64_t echoed = flag_bit('k') | flag_bit('O');
	const uint64_t known = echoed | flag_bit('v') | flag_bit('f') | flag_bit('t') |
			       flag_bit('s') | flag_bit('h') | flag_bit('l') | flag_bit('u') |
			       flag_bit('q') | (limits->cas_tags ? 0 : flag_bit('c'));
	const char *key = data + 3, *end = data + n, *key_end = lone_key_end(key, end);
	const char *at = key_end, *quiet = NULL;
	uint64_t seen = 0;
	if (!key_end) return false;
	while (end - at > 2 && *at == ' ') {
		const char *flag = at + 1;
		if (!(flag_bit(*flag) & known & ~seen)) return false;
		seen |= flag_bit(*flag);
		if (*flag == 'q') quiet = at;
		at = *flag == 'O' ? mc_span(flag, end) : flag + 1;
		if (at - flag > 1 + MC_OPAQUE_MAX) return false;
	}
	if (!lone_is_line_end(at, end)) return false;
	lone_command(p, MC_MG, data, 2, (struct slice){ key, key_end - key }, at + 2, cmd);
	if (limits->makes_misses && (seen & echoed)) cmd->flags |= CMD_ECHOES;
	if (!quiet) return true;
	/* The server must reply in any case, so it gets the line without " q". */
	scratch_clear(&p->tmp);
	char *head = scratch_reserve(&p->tmp, cmd->consumed);
	memcpy(mempcpy(head, data, quiet - data), quiet + 2, at - quiet);
	p->tmp.n = cmd->consumed - 2;
	cmd->head = scratch_slice(&p->tmp);
	cmd->flags |= CMD_QUIET;
	return true;
}

/* Not inline, for the same reason as mc_parse_any(). */
static __attribute__((noinline)) enum parse_result
mc_parse_other(struct parser *p, const struct codec_limits *limits, const char *data, size_t n,
	       struct parse_resume *resume, struct command *cmd, size_t *skip_out)
{
	if (n > 3 && memcmp(data, "mg ", 3) == 0 && limits->meta_commands &&
	    lone_meta_get(p, limits, data, n, cmd))
		return PARSE_OK;
	return mc_parse_any(p, limits, data, n, resume, cmd, skip_out);
}

enum parse_result mc_parse_request(struct parser *p, const struct codec_limits *limits,
				   const char *data, size_t n, struct parse_resume *resume,
				   struct command *cmd, size_t *skip_out)
{
	bool lone = false;
	if (n > 4 && memcmp(data, "get ", 4) == 0) lone = lone_get(p, data, n, cmd);
	else if (n > 4 && memcmp(data, "set ", 4) == 0) lone = lone_set(p, limits, data, n, cmd);
	return lone ? PARSE_OK : mc_parse_other(p, limits, data, n, resume, cmd, skip_out);
}

/* clang-format off */
#define MC_READ(n, i, s)  { .name = n, .id = i, .access = OP_READ, .route = OP_SPLIT,              \
			    .merge = MERGE_VALUES, .shape = s, .keep_sent = true }
#define MC_WRITE(n, i, s) { .name = n, .id = i, .access = OP_WRITE, .route = OP_KEY, .shape = s }
#define MC_OWN(n, i, l)   { .name = n, .id = i, .access = OP_ADMIN, .route = OP_LOCAL, .local = l }
#define MC_NEVER(n, i)    { .name = n, .id = i, .access = OP_ADMIN, .route = OP_REFUSED }

const struct op_info mc_ops[MC_OP_COUNT] = {
	[MC_GET]      = MC_READ("get", MC_GET, MC_SHAPE_GET),
	[MC_GETS]     = MC_READ("gets", MC_GETS, MC_SHAPE_GETS),
	[MC_GAT]      = MC_READ("gat", MC_GAT, MC_SHAPE_GAT),
	[MC_GATS]     = MC_READ("gats", MC_GATS, MC_SHAPE_GATS),
	[MC_SET]      = MC_WRITE("set", MC_SET, MC_SHAPE_STORE),
	[MC_ADD]      = MC_WRITE("add", MC_ADD, MC_SHAPE_STORE),
	[MC_REPLACE]  = MC_WRITE("replace", MC_REPLACE, MC_SHAPE_STORE),
	[MC_APPEND]   = MC_WRITE("append", MC_APPEND, MC_SHAPE_STORE),
	[MC_PREPEND]  = MC_WRITE("prepend", MC_PREPEND, MC_SHAPE_STORE),
	[MC_CAS]      = MC_WRITE("cas", MC_CAS, MC_SHAPE_CAS),
	[MC_INCR]     = MC_WRITE("incr", MC_INCR, MC_SHAPE_COUNT),
	[MC_DECR]     = MC_WRITE("decr", MC_DECR, MC_SHAPE_COUNT),
	[MC_DELETE]   = MC_WRITE("delete", MC_DELETE, MC_SHAPE_DELETE),
	[MC_TOUCH]    = MC_WRITE("touch", MC_TOUCH, MC_SHAPE_TOUCH),
	[MC_MG]       = { .name = "mg", .id = MC_MG, .access = OP_READ, .route = OP_KEY,
			  .shape = MC_SHAPE_META_GET },
	[MC_MS]       = MC_WRITE("ms", MC_MS, MC_SHAPE_META_SET),
	[MC_MD]       = MC_WRITE("md", MC_MD, MC_SHAPE_META_DELETE),
	[MC_MA]       = MC_WRITE("ma", MC_MA, MC_SHAPE_META_COUNT),
	[MC_ME]       = { .name = "me", .id = MC_ME, .access = OP_READ, .route = OP_KEY,
			  .shape = MC_SHAPE_META_DEBUG },
	[MC_MN]        = MC_OWN("mn", MC_MN, MC_LOCAL_NOOP),
	[MC_VERSION]   = MC_OWN("version", MC_VERSION, MC_LOCAL_VERSION),
	[MC_VERBOSITY] = MC_OWN("verbosity", MC_VERBOSITY, MC_LOCAL_VERBOSITY),
	[MC_STATS]     = MC_OWN("stats", MC_STATS, MC_LOCAL_STATS),
	[MC_SERVER_STATS] = { .name = "server_stats", .id = MC_SERVER_STATS, .access = OP_ADMIN,
			      .route = OP_ALL, .merge = MERGE_STATS, .shape = MC_SHAPE_STATS },
	[MC_KEY_LIST]  = { .name = "lru_crawler", .id = MC_KEY_LIST, .access = OP_ADMIN,
			   .route = OP_ALL, .merge = MERGE_STATS, .shape = MC_SHAPE_STATS,
			   .slow = true },
	[MC_QUIT]      = MC_OWN("quit", MC_QUIT, MC_LOCAL_QUIT),
	[MC_FLUSH_ALL] = { .name = "flush_all", .id = MC_FLUSH_ALL, .access = OP_WRITE,
			   .route = OP_ALL, .merge = MERGE_OK, .shape = MC_SHAPE_OK },
	[MC_FLUSH_REFUSED] = MC_NEVER("flush_all_refused", MC_FLUSH_REFUSED),
	[MC_ADMIN_REFUSED] = MC_NEVER("admin_refused", MC_ADMIN_REFUSED),
	[MC_META_REFUSED]  = MC_NEVER("meta_refused", MC_META_REFUSED),
	[MC_INCARNATION] = { .name = "incarnation", .id = MC_INCARNATION, .access = OP_ADMIN,
			     .route = OP_KEY, .shape = MC_SHAPE_STATS },
	[MC_PROBE]     = { .name = "probe", .id = MC_PROBE, .access = OP_ADMIN, .route = OP_KEY,
			   .shape = MC_SHAPE_VERSION },
	[MC_AUTH]      = { .name = "auth", .id = MC_AUTH, .access = OP_ADMIN, .route = OP_KEY,
			   .shape = MC_SHAPE_STORE },
};

#define MC_TAGGED_WRITE(n, i, s) { .name = n, .id = i, .access = OP_WRITE, .route = OP_KEY,        \
				   .shape = s, .keep_sent = true, .tags = OP_TAGS_SENT }
#define MC_TAGGED_READ(n, i, s)  { .name = n, .id = i, .access = OP_READ, .route = OP_SPLIT,       \
				   .merge = MERGE_VALUES, .shape = s, .keep_sent = true,           \
				   .tags = OP_TAGS_REPLY }

const struct op_info mc_tagged_ops[MC_OP_COUNT] = {
	[MC_GETS] = MC_TAGGED_READ("gets", MC_GETS, MC_SHAPE_GETS),
	[MC_GATS] = MC_TAGGED_READ("gats", MC_GATS, MC_SHAPE_GATS),
	[MC_CAS]  = MC_TAGGED_WRITE("cas", MC_CAS, MC_SHAPE_CAS),
	[MC_MG]   = { .name = "mg", .id = MC_MG, .access = OP_READ, .route = OP_KEY,
		      .shape = MC_SHAPE_META_GET, .keep_sent = true, .tags = OP_TAGS_TELL },
	[MC_MS]   = { .name = "ms", .id = MC_MS, .access = OP_WRITE, .route = OP_KEY,
		      .shape = MC_SHAPE_META_SET, .keep_sent = true,
		      .tags = OP_TAGS_SENT | OP_TAGS_TELL },
	[MC_MD]   = MC_TAGGED_WRITE("md", MC_MD, MC_SHAPE_META_DELETE),
	[MC_MA]   = MC_TAGGED_WRITE("ma", MC_MA, MC_SHAPE_META_COUNT),
};

const struct op_info mc_client_tagged_ops[MC_OP_COUNT] = {
	[MC_MG]   = { .name = "mg", .id = MC_MG, .access = OP_READ, .route = OP_KEY,
		      .shape = MC_SHAPE_META_GET, .keep_sent = true,
		      .tags = OP_TAGS_SENT | OP_TAGS_REPLY },
	[MC_MS]   = { .name = "ms", .id = MC_MS, .access = OP_WRITE, .route = OP_KEY,
		      .shape = MC_SHAPE_META_SET, .keep_sent = true,
		      .tags = OP_TAGS_SENT | OP_TAGS_REPLY },
	[MC_MD]   = MC_TAGGED_WRITE("md", MC_MD, MC_SHAPE_META_DELETE),
	[MC_MA]   = { .name = "ma", .id = MC_MA, .access = OP_WRITE, .route = OP_KEY,
		      .shape = MC_SHAPE_META_COUNT, .keep_sent = true,
		      .tags = OP_TAGS_SENT | OP_TAGS_REPLY },
};

#define ADMIN(verb) { verb, mc_parse_refused, &mc_ops[MC_ADMIN_REFUSED],                           \
		      { "CLIENT_ERROR " verb " not allowed\r\n",                                    \
			sizeof("CLIENT_ERROR " verb " not allowed\r\n") - 1 } }
#define UNSUPPORTED(verb, parse) { verb, parse, &mc_ops[MC_ADMIN_REFUSED],                         \
				   { "CLIENT_ERROR " verb " not supported\r\n",                     \
				     sizeof("CLIENT_ERROR " verb " not supported\r\n") - 1 } }
#define META_REFUSAL "CLIENT_ERROR meta commands not supported\r\n"
#define META(verb, parse, id) { verb, parse, &mc_ops[id], \
				{ META_REFUSAL, sizeof(META_REFUSAL) - 1 } }
#define NO_REFUSAL { "", 0 }

/* Searched from the top: the most frequent commands come first. */
static const struct mc_verb verbs[] = {
	{ "get",       mc_parse_get,       &mc_ops[MC_GET],       NO_REFUSAL },
	{ "set",       mc_parse_store,     &mc_ops[MC_SET],       NO_REFUSAL },
	{ "gets",      mc_parse_gets,      &mc_ops[MC_GETS],      NO_REFUSAL },
	{ "delete",    mc_parse_delete,    &mc_ops[MC_DELETE],    NO_REFUSAL },
	{ "add",       mc_parse_store,     &mc_ops[MC_ADD],       NO_REFUSAL },
	{ "incr",      mc_parse_arith,     &mc_ops[MC_INCR],      NO_REFUSAL },
	{ "touch",     mc_parse_touch,     &mc_ops[MC_TOUCH],     NO_REFUSAL },
	{ "cas",       mc_parse_cas,       &mc_ops[MC_CAS],       NO_REFUSAL },
	{ "gat",       mc_parse_gat,       &mc_ops[MC_GAT],       NO_REFUSAL },
	{ "decr",      mc_parse_arith,     &mc_ops[MC_DECR],      NO_REFUSAL },
	{ "replace",   mc_parse_store,     &mc_ops[MC_REPLACE],   NO_REFUSAL },
	{ "append",    mc_parse_store,     &mc_ops[MC_APPEND],    NO_REFUSAL },
	{ "prepend",   mc_parse_store,     &mc_ops[MC_PREPEND],   NO_REFUSAL },
	{ "gats",      mc_parse_gats,      &mc_ops[MC_GATS],      NO_REFUSAL },
	{ "version",   mc_parse_local,     &mc_ops[MC_VERSION],   NO_REFUSAL },
	{ "stats",     mc_parse_stats,     &mc_ops[MC_STATS],     NO_REFUSAL },
	{ "quit",      mc_parse_quit,      &mc_ops[MC_QUIT],      NO_REFUSAL },
	{ "verbosity", mc_parse_verbosity, &mc_ops[MC_VERBOSITY], NO_REFUSAL },
	{ "flush_all", mc_parse_flush_all, &mc_ops[MC_FLUSH_ALL],
	  { "CLIENT_ERROR flush_all not allowed\r\n", 36 } },
	META("mg", mc_parse_meta, MC_MG),
	META("ms", mc_parse_meta_set, MC_MS),
	META("md", mc_parse_meta, MC_MD),
	META("ma", mc_parse_meta, MC_MA),
	META("mn", mc_parse_noop, MC_MN),
	META("me", mc_parse_meta, MC_ME),
	ADMIN("shutdown"),
	ADMIN("watch"),
	{ "lru_crawler", mc_parse_crawler, &mc_ops[MC_ADMIN_REFUSED],
	  { "CLIENT_ERROR lru_crawler not allowed\r\n", 38 } },
	ADMIN("lru"),
	ADMIN("slabs"),
	ADMIN("cache_memlimit"),
	ADMIN("extstore"),
	ADMIN("refresh_certs"),
	ADMIN("debugtime"),
	ADMIN("misbehave"),
	UNSUPPORTED("lease-get", mc_parse_refused),
	UNSUPPORTED("lease-set", mc_parse_lease_set),
	UNSUPPORTED("metaget", mc_parse_refused),
};
/* clang-format on */

const struct mc_verb *mc_verb_find(struct slice verb)
{
	char name[MC_VERB_MAX] = { 0 };
	/* A NUL that a client sends must not be taken for padding. */
	if (verb.n == 0 || verb.n >= sizeof(name) || verb.p[verb.n - 1] == '\0') return NULL;
	memcpy(name, verb.p, verb.n);
	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++)
		if (memcmp(verbs[i].name, name, sizeof(name)) == 0) return &verbs[i];
	return NULL;
}

static const struct slice bad_delta = SLICE("CLIENT_ERROR invalid numeric delta argument\r\n");
static const struct slice bad_delete =
    SLICE("CLIENT_ERROR bad command line format.  Usage: delete <key> [noreply]\r\n");

/* The arguments of a line without a body, at least `least` and at most `most`; false when it was
 * refused. */
static bool mc_key_args(struct mc_request *r, struct mc_args *args, uint32_t least, uint32_t most,
			enum parse_result *refused_out)
{
	mc_args_split(r, args);
	if (args->n < least || args->n > most) {
		*refused_out = mc_refuse(r, PARSE_ERROR, MC_ERROR);
		return false;
	}
	return true;
}

static bool mc_key_check(const struct mc_args *args)
{
	return args->clean && args->v[0].n <= MC_KEY_MAX;
}

/* The line is plain: forward it up to its last argument that counts. */
static enum parse_result mc_forward(struct mc_request *r, const struct mc_args *args,
				    uint32_t count)
{
	return args->n == count ? mc_set_head(r) : mc_cut_head(r, args->v[count - 1]);
}

enum parse_result mc_parse_arith(struct mc_request *r)
{
	struct mc_args args;
	enum parse_result refused;
	uint64_t delta;
	if (!mc_key_args(r, &args, 2, 3, &refused)) return refused;
	mc_args_noreply(r, &args);
	if (!mc_key_check(&args)) return mc_refuse(r, PARSE_ERROR, MC_BAD_FORMAT);
	if (!mc_parse_u64(args.v[1], &delta, &r->plain))
		return mc_refuse(r, PARSE_ERROR, bad_delta);
	mc_set_key(r, args.v[0]);
	if (r->plain) return mc_forward(r, &args, 2);
	struct scratch *out = mc_rebuild(r);
	mc_rebuild_arg(out, args.v[0]);
	mc_rebuild_u64(out, delta);
	return mc_rebuilt(r);
}

enum parse_result mc_parse_touch(struct mc_request *r)
{
	struct mc_args args;
	enum parse_result refused;
	int32_t exptime;
	if (!mc_key_args(r, &args, 2, 3, &refused)) return refused;
	mc_args_noreply(r, &args);
	if (!mc_key_check(&args)) return mc_refuse(r, PARSE_ERROR, MC_BAD_FORMAT);
	if (!mc_parse_exptime(args.v[1], &exptime, &r->plain))
		return mc_refuse(r, PARSE_ERROR, MC_BAD_EXPTIME);
	mc_set_key(r, args.v[0]);
	if (r->plain) return mc_forward(r, &args, 2);
	struct scratch *out = mc_rebuild(r);
	mc_rebuild_arg(out, args.v[0]);
	mc_rebuild_i64(out, exptime);
	return mc_rebuilt(r);
}

/* A key, and after it perhaps a 0 (once a time to wait) and "noreply". */
enum parse_result mc_parse_delete(struct mc_request *r)
{
	struct mc_args args;
	enum parse_result refused;
	if (!mc_key_args(r, &args, 1, 3, &refused)) return refused;
	if (args.n > 1) mc_args_noreply(r, &args);
	bool noreply = r->cmd->flags & CMD_NOREPLY;
	bool zero = args.n > 1 && slice_eq(args.v[1], SLICE("0"));
	if ((args.n == 2 && !zero && !noreply) || (args.n == 3 && !(zero && noreply)))
		return mc_refuse(r, PARSE_ERROR, bad_delete);
	if (!mc_key_check(&args)) return mc_refuse(r, PARSE_ERROR, MC_BAD_FORMAT);
	mc_set_key(r, args.v[0]);
	if (r->plain) return mc_forward(r, &args, 1);
	mc_rebuild_arg(mc_rebuild(r), args.v[0]);
	return mc_rebuilt(r);
}

enum parse_result mc_parse_flush_all(struct mc_request *r)
{
	struct mc_args args;
	enum parse_result refused;
	int32_t delay = 0;
	if (!mc_key_args(r, &args, 0, 2, &refused)) return refused;
	mc_args_noreply(r, &args);
	if (!r->limits->allow_flush) {
		r->cmd->info = &mc_ops[MC_FLUSH_REFUSED];
		/* Without a reply, the client would go on, and read the old values. */
		if ((r->cmd->flags & CMD_NOREPLY) && r->limits->refusals != WORDING_MCROUTER)
			r->cmd->flags = (r->cmd->flags & ~CMD_NOREPLY) | CMD_CLOSE;
		return mc_refuse(r, PARSE_OK, r->row->refusal);
	}
	bool delayed = args.n > 0 && !(args.n == 1 && r->cmd->flags & CMD_NOREPLY);
	if (delayed && !mc_parse_exptime(args.v[0], &delay, &r->plain))
		return mc_refuse(r, PARSE_ERROR, MC_BAD_EXPTIME);
	struct scratch *out = mc_rebuild(r);
	if (delayed) mc_rebuild_i64(out, delay);
	return mc_rebuilt(r);
}

enum parse_result mc_parse_verbosity(struct mc_request *r)
{
	struct mc_args args;
	enum parse_result refused;
	uint64_t level;
	if (!mc_key_args(r, &args, 1, 2, &refused)) return refused;
	mc_args_noreply(r, &args);
	if (!mc_parse_u64(args.v[0], &level, &r->plain))
		return mc_refuse(r, PARSE_ERROR, MC_BAD_FORMAT);
	return mc_parse_local(r);
}

/* key flags exptime bytes [cas], checked */
struct mc_store {
	struct slice key;
	uint32_t flags;
	int32_t exptime;
	uint32_t bytes;
	uint64_t cas;
	struct slice last; /* the argument before "noreply"; empty: nothing follows */
	bool shifted;	   /* the arguments may not be where they belong */
};

enum parse_result mc_refuse_body(struct mc_request *r, uint32_t bytes, struct slice text)
{
	*r->skip_out = (size_t)bytes + 2;
	return mc_refuse(r, PARSE_SKIP, text);
}

enum parse_result mc_refuse_value(struct mc_request *r, uint32_t bytes)
{
	r->cmd->head = scratch_slice(&r->parser->tmp);
	return mc_refuse_body(r, bytes, MC_TOO_LARGE);
}

static enum parse_result mc_refuse_set(struct mc_request *r, const struct mc_store *s)
{
	struct scratch *out = &r->parser->tmp;
	struct slice verb = SLICE("delete ");
	scratch_clear(out);
	scratch_puts(out, verb);
	scratch_puts(out, s->key);
	scratch_puts(out, SLICE("\r\n"));
	r->cmd->info = &mc_ops[MC_DELETE];
	mc_set_key(r, (struct slice){ out->p + verb.n, s->key.n });
	return mc_refuse_value(r, s->bytes);
}

bool mc_key_is_missing(const struct mc_request *r)
{
	return r->args + 1 < r->end && r->args[1] == ' ';
}

/* The length of the body is not known. With less than four arguments there is no body (someone
 * typed `set`). Otherwise the next bytes may be a value, and must not be read as commands: close
 * the connection. An empty key, for example, shifts all arguments. */
static enum parse_result mc_refuse_length(struct mc_request *r, const struct mc_args *args,
					  uint32_t least, struct slice text)
{
	return mc_refuse(r, args->n < least ? PARSE_ERROR : PARSE_FATAL, text);
}

static bool mc_store_check(struct mc_request *r, const struct mc_args *args, bool cas,
			   struct mc_store *s)
{
	s->key = args->v[0];
	return args->clean && s->key.n <= MC_KEY_MAX &&
	       mc_parse_flags(args->v[1], &s->flags, &r->plain) &&
	       mc_parse_exptime(args->v[2], &s->exptime, &r->plain) &&
	       (!cas || mc_parse_u64(args->v[4], &s->cas, &r->plain));
}

static bool mc_store_fits(const struct mc_request *r, const struct mc_store *s)
{
	return s->bytes <= r->limits->value_max_bytes &&
	       r->line_n + s->bytes + 2 <= r->limits->request_max_bytes;
}

static void mc_store_rebuild(struct mc_request *r, const struct mc_store *s, bool cas)
{
	struct scratch *out = mc_rebuild(r);
	mc_rebuild_arg(out, s->key);
	mc_rebuild_u64(out, s->flags);
	mc_rebuild_i64(out, s->exptime);
	mc_rebuild_u64(out, s->bytes);
	if (cas && r->limits->cas_tags) {
		scratch_puts(out, SLICE(" "));
		mc_put_token(out, s->cas);
	} else if (cas) mc_rebuild_u64(out, s->cas);
	mc_rebuilt(r);
}

/* Line and body; as one run if that is what they are and copying them is cheap. */
static enum parse_result mc_store_forward(struct mc_request *r, const struct mc_store *s, bool cas,
					  struct slice body)
{
	if (!r->plain) mc_store_rebuild(r, s, cas);
	else if (s->last.n) mc_cut_head(r, s->last);
	else mc_set_head(r);
	r->cmd->consumed = r->line_n + body.n;
	if (r->cmd->head.p == r->data && body.n < MC_BODY_APART) r->cmd->head.n += body.n;
	else r->cmd->body = body;
	return PARSE_OK;
}

/* The line is good: wait for the body, then forward both. */
static enum parse_result mc_store_body(struct mc_request *r, const struct mc_store *s, bool cas)
{
	struct slice body = { r->data + r->line_n, (size_t)s->bytes + 2 };
	size_t total = r->line_n + body.n;
	if (r->n < total) {
		r->resume->need = total;
		r->resume->at = r->line_n - 1;
		return PARSE_NEED;
	}
	if (memcmp(body.p + s->bytes, "\r\n", 2) != 0) {
		r->line_n = total;
		return mc_refuse(r, s->shifted ? PARSE_FATAL : PARSE_ERROR, MC_BAD_CHUNK);
	}
	mc_set_key(r, s->key);
	return mc_store_forward(r, s, cas, body);
}

enum parse_result mc_parse_store(struct mc_request *r)
{
	struct mc_args args;
	struct mc_store s;
	bool cas = r->row->info->id == MC_CAS;
	uint32_t least = cas ? 5 : 4;
	mc_args_split(r, &args);
	/* A cas without its token: the length is in the same place as in a set. */
	if (cas && args.n == 4 && !mc_key_is_missing(r) &&
	    mc_parse_length(args.v[3], &s.bytes, &r->plain))
		return mc_refuse_body(r, s.bytes, MC_ERROR);
	if (args.n < least || args.n > least + 1) return mc_refuse_length(r, &args, 3, MC_ERROR);
	mc_args_noreply(r, &args);
	s.last = args.n > least ? args.v[least - 1] : SLICE("");
	/* A blank in the key moves the length to where "noreply" belongs. */
	s.shifted = mc_key_is_missing(r) || (args.n > least && !(r->cmd->flags & CMD_NOREPLY));
	if (!mc_parse_length(args.v[3], &s.bytes, &r->plain))
		return mc_refuse_length(r, &args, 0, MC_BAD_FORMAT);
	if (!mc_store_check(r, &args, cas, &s))
		return s.shifted ? mc_refuse(r, PARSE_FATAL, MC_BAD_FORMAT)
				 : mc_refuse_body(r, s.bytes, MC_BAD_FORMAT);
	bool fits = mc_store_fits(r, &s);
	if (!fits && r->row->info->id == MC_SET) return mc_refuse_set(r, &s);
	if (!fits) return mc_refuse_body(r, s.bytes, MC_TOO_LARGE);
	return mc_store_body(r, &s, cas);
}

enum parse_result mc_parse_cas(struct mc_request *r)
{
	if (r->limits->cas_tags) r->plain = false; /* the token is made 20 digits wide */
	return mc_tagged(r, mc_parse_store(r));
}

enum parse_result mc_parse_meta_refused(struct mc_request *r)
{
	if (r->limits->meta_unsure) return PARSE_UNSURE;
	r->cmd->info = &mc_ops[MC_META_REFUSED];
	return mc_parse_refused(r);
}

/* ms KEY BYTES flags*: not supported, but its body is still no command. */
enum parse_result mc_parse_meta_set_refused(struct mc_request *r)
{
	struct mc_args args;
	uint32_t bytes;
	bool plain = false;
	if (r->limits->meta_unsure) return PARSE_UNSURE;
	r->cmd->info = &mc_ops[MC_META_REFUSED];
	mc_args_split(r, &args);
	bool shifted = args.n > 2 && mc_is_shifted_length(args.v[2]);
	if (args.n >= 2 && !shifted && mc_parse_length(args.v[1], &bytes, &plain))
		return mc_refuse_body(r, bytes, r->row->refusal);
	return mc_refuse_length(r, &args, 1, r->row->refusal);
}

/* --- logging in ---------------------------------------------------------------------------- */

/* The next word of `rest`, which loses it. Empty: there is none. */
static struct slice take_word(struct slice *rest)
{
	const char *p = rest->p, *end = p + rest->n;
	while (p < end && *p == ' ') p++;
	const char *blank = memchr(p, ' ', (size_t)(end - p));
	struct slice word = { p, (size_t)((blank ? blank : end) - p) };
	*rest = (struct slice){ word.p + word.n, (size_t)(end - word.p) - word.n };
	return word;
}

/* "set KEY FLAGS EXPTIME BYTES", of which only the first and the last word count. */
static bool is_login(struct slice line, uint32_t *bytes_out)
{
	bool plain, set = slice_eq(take_word(&line), SLICE("set"));
	for (int i = 0; i < 3; i++) take_word(&line);
	return set && mc_parse_length(take_word(&line), bytes_out, &plain);
}

enum parse_result mc_parse_login(const char *data, size_t n, struct mc_login *out)
{
	const char *newline = memchr(data, '\n', n);
	uint32_t bytes;
	*out = (struct mc_login){ .consumed = n };
	if (!newline) return n > MC_LINE_MAX ? PARSE_FATAL : PARSE_NEED;
	size_t line_n = (size_t)(newline + 1 - data);
	out->consumed = line_n;
	out->answer = SLICE("CLIENT_ERROR unauthenticated\r\n");
	if (!is_login(slice_trim_newline((struct slice){ data, line_n }), &bytes)) return PARSE_OK;
	struct slice value = { newline + 1, bytes };
	out->need = line_n + value.n + 2;
	out->answer = SLICE("CLIENT_ERROR bad authentication token format\r\n");
	if (value.n > MC_LOGIN_MAX) return PARSE_FATAL;
	if (n < out->need) return PARSE_NEED;
	out->consumed = out->need;
	if (memcmp(value.p + value.n, "\r\n", 2) != 0) {
		out->answer = SLICE("CLIENT_ERROR bad command line termination\r\n");
		return PARSE_OK;
	}
	out->user = take_word(&value);
	out->password = take_word(&value);
	if (out->password.n == 0) return PARSE_OK;
	out->tries = true;
	out->welcome = SLICE("STORED\r\n");
	out->answer = SLICE("CLIENT_ERROR authentication failure\r\n");
	return PARSE_OK;
}
