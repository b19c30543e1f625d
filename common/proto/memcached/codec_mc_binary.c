#include "common/proto/memcached/codec_mc_binary.h"

#include <strings.h>

#include "common/proto/memcached/codec_mc.h"

/* --- what the protocol looks like ---------------------------------------------------------- */

/* Every request and reply begins with a header. Then come extras, key and value, which are its
 * body. Numbers have their highest byte first. */
enum {
	OPCODE_AT = 1,
	KEY_AT = 2, /* 2 bytes: length of the key    */
	EXTRAS_AT = 4,
	STATUS_AT = 6, /* 2 bytes, of replies           */
	BODY_AT = 8,   /* 4 bytes: length of the body   */
	OPAQUE_AT = 12,
	CAS_AT = 16,
	HEADER = 24,
	OPAQUE = 4, /* bytes that a reply repeats    */
	MAGIC_REPLY = 0x81,
};

enum binary_status {
	STATUS_OK = 0x00,
	STATUS_NOT_FOUND = 0x01,
	STATUS_EXISTS = 0x02,
	STATUS_TOO_LARGE = 0x03,
	STATUS_INVALID = 0x04,
	STATUS_NOT_STORED = 0x05,
	STATUS_NOT_A_NUMBER = 0x06,
	STATUS_AUTH_ERROR = 0x20,
	STATUS_AUTH_CONTINUE = 0x21,
	STATUS_UNKNOWN_COMMAND = 0x81,
	STATUS_NO_MEMORY = 0x82,
	STATUS_NOT_SUPPORTED = 0x83,
	STATUS_TEMPORARY = 0x86, /* memcached never says this: a server cannot be reached */
};

enum binary_kind {
	KIND_UNKNOWN,
	KIND_GET,
	KIND_GAT,
	KIND_TOUCH,
	KIND_SET,
	KIND_ADD,
	KIND_REPLACE,
	KIND_APPEND,
	KIND_PREPEND,
	KIND_INCREMENT,
	KIND_DECREMENT,
	KIND_DELETE,
	KIND_FLUSH,
	KIND_NOOP,
	KIND_VERSION,
	KIND_VERBOSITY,
	KIND_STAT,
	KIND_QUIT,
};

enum binary_form {
	KEY = 1,     /* it must have a key                  */
	ANY_KEY = 2, /* it may have one                     */
	VALUE = 4,
	LESS = 8,      /* its extras may be missing           */
	QUIET = 16,    /* answered only if the client must know */
	WITH_KEY = 32, /* the reply repeats the key           */
};

struct binary_opcode {
	uint8_t kind;
	uint8_t extras; /* bytes */
	uint8_t form;
};

/* clang-format off */
static const struct binary_opcode opcodes[] = {
	[0x00] = { KIND_GET,       0,  KEY },
	[0x01] = { KIND_SET,       8,  KEY | VALUE },
	[0x02] = { KIND_ADD,       8,  KEY | VALUE },
	[0x03] = { KIND_REPLACE,   8,  KEY | VALUE },
	[0x04] = { KIND_DELETE,    0,  KEY },
	[0x05] = { KIND_INCREMENT, 20, KEY },
	[0x06] = { KIND_DECREMENT, 20, KEY },
	[0x07] = { KIND_QUIT,      0,  0 },
	[0x08] = { KIND_FLUSH,     4,  LESS },
	[0x09] = { KIND_GET,       0,  KEY | QUIET },
	[0x0a] = { KIND_NOOP,      0,  0 },
	[0x0b] = { KIND_VERSION,   0,  0 },
	[0x0c] = { KIND_GET,       0,  KEY | WITH_KEY },
	[0x0d] = { KIND_GET,       0,  KEY | WITH_KEY | QUIET },
	[0x0e] = { KIND_APPEND,    0,  KEY | VALUE },
	[0x0f] = { KIND_PREPEND,   0,  KEY | VALUE },
	[0x10] = { KIND_STAT,      0,  ANY_KEY },
	[0x11] = { KIND_SET,       8,  KEY | VALUE | QUIET },
	[0x12] = { KIND_ADD,       8,  KEY | VALUE | QUIET },
	[0x13] = { KIND_REPLACE,   8,  KEY | VALUE | QUIET },
	[0x14] = { KIND_DELETE,    0,  KEY | QUIET },
	[0x15] = { KIND_INCREMENT, 20, KEY | QUIET },
	[0x16] = { KIND_DECREMENT, 20, KEY | QUIET },
	[0x17] = { KIND_QUIT,      0,  QUIET },
	[0x18] = { KIND_FLUSH,     4,  LESS | QUIET },
	[0x19] = { KIND_APPEND,    0,  KEY | VALUE | QUIET },
	[0x1a] = { KIND_PREPEND,   0,  KEY | VALUE | QUIET },
	[0x1b] = { KIND_VERBOSITY, 4,  0 },
	[0x1c] = { KIND_TOUCH,     4,  KEY },
	[0x1d] = { KIND_GAT,       4,  KEY },
	[0x1e] = { KIND_GAT,       4,  KEY | QUIET },
	[0x23] = { KIND_GAT,       4,  KEY | WITH_KEY },
	[0x24] = { KIND_GAT,       4,  KEY | WITH_KEY | QUIET },
};
/* clang-format on */

static const struct binary_opcode *binary_opcode_of(uint8_t number)
{
	static const struct binary_opcode unknown = { KIND_UNKNOWN, 0, 0 };
	return number < sizeof(opcodes) / sizeof(opcodes[0]) ? &opcodes[number] : &unknown;
}

static uint16_t get_u16(const char *p)
{
	uint16_t v;
	memcpy(&v, p, sizeof(v));
	return be16toh(v);
}

static uint32_t get_u32(const char *p)
{
	uint32_t v;
	memcpy(&v, p, sizeof(v));
	return be32toh(v);
}

static uint64_t get_u64(const char *p)
{
	uint64_t v;
	memcpy(&v, p, sizeof(v));
	return be64toh(v);
}

static void put_u16(char *p, uint16_t v)
{
	v = htobe16(v);
	memcpy(p, &v, sizeof(v));
}

static void put_u32(char *p, uint32_t v)
{
	v = htobe32(v);
	memcpy(p, &v, sizeof(v));
}

static void put_u64(char *p, uint64_t v)
{
	v = htobe64(v);
	memcpy(p, &v, sizeof(v));
}

/* --- replies ------------------------------------------------------------------------------- */

/* What the reply to one request needs to know of it. In mc_binary.asked its key comes behind it. */
struct binary_asked {
	uint8_t opcode;
	uint8_t key_n; /* 0, unless it is a read */
	char opaque[OPAQUE];
};

/* The lengths and the status of a reply. */
struct binary_head {
	enum binary_status status;
	uint8_t extras_n;
	uint16_t key_n;
	uint64_t cas;
};

/* value_n: bytes that follow extras and key. */
static void binary_write_header(char *p, const struct binary_asked *a, const struct binary_head *h,
				size_t value_n)
{
	memset(p, 0, HEADER);
	p[0] = (char)MAGIC_REPLY;
	p[OPCODE_AT] = (char)a->opcode;
	put_u16(p + KEY_AT, h->key_n);
	p[EXTRAS_AT] = (char)h->extras_n;
	put_u16(p + STATUS_AT, (uint16_t)h->status);
	put_u32(p + BODY_AT, (uint32_t)(h->extras_n + h->key_n + value_n));
	memcpy(p + OPAQUE_AT, a->opaque, OPAQUE);
	put_u64(p + CAS_AT, h->cas);
}

static void binary_reply_plain(struct merge_sink *sink, const struct binary_asked *a,
			       struct binary_head h, struct slice text)
{
	char header[HEADER];
	binary_write_header(header, a, &h, text.n - h.key_n);
	merge_put(sink, -1, (struct slice){ header, HEADER });
	if (text.n > 0) merge_put(sink, -1, text);
}

static struct slice binary_status_text(enum binary_status status)
{
	switch (status) {
	case STATUS_OK:
	case STATUS_AUTH_CONTINUE: break;
	case STATUS_NOT_FOUND: return SLICE("Not found");
	case STATUS_EXISTS: return SLICE("Data exists for key.");
	case STATUS_TOO_LARGE: return SLICE("Too large.");
	case STATUS_INVALID: return SLICE("Invalid arguments");
	case STATUS_NOT_STORED: return SLICE("Not stored.");
	case STATUS_NOT_A_NUMBER: return SLICE("Non-numeric server-side value for incr or decr");
	case STATUS_AUTH_ERROR: return SLICE("Auth failure.");
	case STATUS_UNKNOWN_COMMAND: return SLICE("Unknown command");
	case STATUS_NO_MEMORY: return SLICE("Out of memory");
	case STATUS_NOT_SUPPORTED: return SLICE("Not supported");
	case STATUS_TEMPORARY: return SLICE("Temporary failure");
	}
	return SLICE("");
}

/* How text replies begin, and what that is here. The first row that fits counts. */
struct binary_answer {
	struct slice begin;
	enum binary_status status;
	bool explains; /* what follows is a text for people */
};

/* clang-format off */
#define ROW(text, status)       { { text, sizeof(text) - 1 }, status, false }
#define EXPLAINED(text, status) { { text, sizeof(text) - 1 }, status, true }
static const struct binary_answer answers[] = {
	ROW("HD", STATUS_OK),
	ROW("VA", STATUS_OK),
	ROW("STORED", STATUS_OK),
	ROW("DELETED", STATUS_OK),
	ROW("TOUCHED", STATUS_OK),
	ROW("OK", STATUS_OK),
	ROW("MN", STATUS_OK),
	ROW("END", STATUS_NOT_FOUND),
	ROW("EN", STATUS_NOT_FOUND),
	ROW("NF", STATUS_NOT_FOUND),
	ROW("NOT_FOUND", STATUS_NOT_FOUND),
	ROW("NS", STATUS_NOT_STORED),
	ROW("NOT_STORED", STATUS_NOT_STORED),
	ROW("EX", STATUS_EXISTS),
	ROW("EXISTS", STATUS_EXISTS),
	ROW("SERVER_ERROR object too large for cache", STATUS_TOO_LARGE),
	ROW("SERVER_ERROR out of memory", STATUS_NO_MEMORY),
	ROW("SERVER_ERROR Out of memory", STATUS_NO_MEMORY),
	ROW("ERROR", STATUS_UNKNOWN_COMMAND),
	ROW("CLIENT_ERROR cannot increment or decrement non-numeric value", STATUS_NOT_A_NUMBER),
	EXPLAINED("CLIENT_ERROR", STATUS_INVALID),
	EXPLAINED("SERVER_ERROR", STATUS_TEMPORARY),
};
/* clang-format on */

/* `line` has no CRLF. */
static enum binary_status binary_status_of(struct slice line, struct slice *text_out)
{
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		const struct binary_answer *row = &answers[i];
		size_t n = row->begin.n;
		if (line.n < n || memcmp(line.p, row->begin.p, n) != 0) continue;
		if (line.n > n && line.p[n] != ' ') continue;
		*text_out = row->explains && line.n > n + 1
				? (struct slice){ line.p + n + 1, line.n - n - 1 }
				: binary_status_text(row->status);
		return row->status;
	}
	*text_out = line;
	return STATUS_TEMPORARY;
}

static struct slice first_line(struct slice text)
{
	const char *end = text.n > 0 ? memchr(text.p, '\r', text.n) : NULL;
	return (struct slice){ text.p, end ? (size_t)(end - text.p) : text.n };
}

/* It was not done, or found nothing. */
static void binary_reply_failure(struct merge_sink *sink, const struct binary_asked *a,
				 struct slice key, struct slice line)
{
	const struct binary_opcode *op = binary_opcode_of(a->opcode);
	struct slice text;
	struct binary_head h = { .status = binary_status_of(line, &text) };
	bool reads = op->kind == KIND_GET || op->kind == KIND_GAT;
	if (reads && (op->form & QUIET)) return;
	if (h.status == STATUS_NOT_STORED) {
		if (op->kind == KIND_ADD) h.status = STATUS_EXISTS;
		if (op->kind == KIND_REPLACE) h.status = STATUS_NOT_FOUND;
		text = binary_status_text(h.status);
	}
	if (h.status == STATUS_NOT_FOUND && (op->form & WITH_KEY)) {
		text = key;
		h.key_n = (uint16_t)key.n;
	}
	binary_reply_plain(sink, a, h, text);
}

/* `value`: as it lies in the reply. */
static void binary_reply_value(struct merge_sink *sink, const struct binary_asked *a,
			       struct slice key, const struct mc_item *item, struct slice value)
{
	char bytes[HEADER + sizeof(uint32_t) + MC_KEY_MAX];
	struct binary_head h = { .extras_n = sizeof(uint32_t), .cas = item->cas };
	if (binary_opcode_of(a->opcode)->form & WITH_KEY) h.key_n = (uint16_t)key.n;
	binary_write_header(bytes, a, &h, value.n);
	put_u32(bytes + HEADER, item->client);
	if (h.key_n > 0) memcpy(bytes + HEADER + h.extras_n, key.p, key.n);
	merge_put(sink, -1, (struct slice){ bytes, HEADER + h.extras_n + h.key_n });
	if (value.n > 0) merge_put(sink, 0, value);
}

/* "VALUE key flags bytes cas", with the value behind it: move over it if it is that of `key`. */
static bool binary_take_value(struct slice *reply, struct slice key, struct mc_item *item,
			      struct slice *value_out)
{
	const struct slice begin = SLICE("VALUE ");
	const char *end = reply->p + reply->n, *p = reply->p + begin.n + key.n;
	uint64_t flags, bytes = 0;
	if (reply->n < begin.n + key.n || memcmp(reply->p, begin.p, begin.n) != 0 ||
	    memcmp(reply->p + begin.n, key.p, key.n) != 0)
		return false;
	if (p == end || *p != ' ') return false;
	p = mc_digits(p + 1, end, UINT32_MAX, &flags);
	if (p && p < end) p = mc_digits(p + 1, end, INT32_MAX, &bytes);
	if (p && p < end) p = mc_digits(p + 1, end, UINT64_MAX, &item->cas);
	if (!p || (size_t)(end - p) < bytes + 4) return false;
	item->client = (uint32_t)flags;
	*value_out = (struct slice){ p + 2, bytes };
	p += bytes + 4;
	*reply = (struct slice){ p, (size_t)(end - p) };
	return true;
}

static void binary_reply_read(struct merge_sink *sink, const struct binary_asked *a,
			      struct slice key, struct slice *reply)
{
	const struct slice begin = SLICE("VALUE ");
	struct mc_item item = { 0 };
	struct slice value;
	if (binary_take_value(reply, key, &item, &value)) {
		binary_reply_value(sink, a, key, &item, value);
		return;
	}
	if (reply->n > begin.n && memcmp(reply->p, begin.p, begin.n) == 0) {
		/* That is the value of a later key: this one was not found. */
		binary_reply_failure(sink, a, key, SLICE("END"));
		return;
	}
	mc_item_parse(*reply, &item);
	if (mc_item_is(&item, "VA")) {
		value = (struct slice){ item.value.p, item.value.n - 2 };
		binary_reply_value(sink, a, key, &item, value);
	} else {
		binary_reply_failure(sink, a, key, first_line(*reply));
	}
}

static void binary_reply_count(struct merge_sink *sink, const struct binary_asked *a,
			       const struct mc_item *item, struct slice digits)
{
	char bytes[sizeof(uint64_t)];
	uint64_t v = 0;
	mc_digits(digits.p, digits.p + digits.n, UINT64_MAX, &v);
	put_u64(bytes, v);
	if (binary_opcode_of(a->opcode)->form & QUIET) return;
	binary_reply_plain(sink, a, (struct binary_head){ .cas = item->cas },
			   (struct slice){ bytes, sizeof(bytes) });
}

/* "STAT name value" lines, each a reply of its own; the last has neither. */
static void binary_reply_stats(struct merge_sink *sink, const struct binary_asked *a,
			       struct slice reply)
{
	const struct slice begin = SLICE("STAT ");
	struct slice line = first_line(reply);
	while (line.n > begin.n && memcmp(line.p, begin.p, begin.n) == 0) {
		char bytes[HEADER];
		struct slice name = { line.p + begin.n, line.n - begin.n };
		const char *blank = memchr(name.p, ' ', name.n);
		struct binary_head h = { .key_n =
					     (uint16_t)(blank ? blank - name.p : (long)name.n) };
		struct slice value = { blank ? blank + 1 : "", blank ? name.n - h.key_n - 1 : 0 };
		binary_write_header(bytes, a, &h, value.n);
		merge_put(sink, -1, (struct slice){ bytes, HEADER });
		merge_put(sink, -1, (struct slice){ name.p, h.key_n });
		merge_put(sink, -1, value);
		size_t n = line.n + 2 < reply.n ? line.n + 2 : reply.n;
		reply = (struct slice){ reply.p + n, reply.n - n };
		line = first_line(reply);
	}
	if (slice_eq(line, SLICE("END")) || line.n == 0)
		binary_reply_plain(sink, a, (struct binary_head){ 0 }, SLICE(""));
	else if (slice_eq(line, SLICE("ERROR"))) /* there are no statistics of this name */
		binary_reply_failure(sink, a, SLICE(""), SLICE("NOT_FOUND"));
	else binary_reply_failure(sink, a, SLICE(""), line);
}

/* One line, with or without a value behind it. */
static void binary_reply_line(struct merge_sink *sink, const struct binary_asked *a,
			      struct slice reply)
{
	const struct binary_opcode *op = binary_opcode_of(a->opcode);
	const struct slice version = SLICE("VERSION ");
	struct slice line = first_line(reply), text;
	struct mc_item item;
	mc_item_parse(reply, &item);
	bool digits = line.n > 0 && line.p[0] >= '0' && line.p[0] <= '9';
	if (digits || mc_item_is(&item, "VA")) {
		binary_reply_count(sink, a, &item, digits ? line : item.value);
	} else if (line.n > version.n && memcmp(line.p, version.p, version.n) == 0) {
		text = (struct slice){ line.p + version.n, line.n - version.n };
		binary_reply_plain(sink, a, (struct binary_head){ 0 }, text);
	} else if (binary_status_of(line, &text) != STATUS_OK) {
		binary_reply_failure(sink, a, SLICE(""), line);
	} else if (op->kind == KIND_TOUCH) {
		binary_reply_value(sink, a, SLICE(""), &item, SLICE(""));
	} else if (!(op->form & QUIET)) {
		binary_reply_plain(sink, a, (struct binary_head){ .cas = item.cas }, SLICE(""));
	}
}

void mc_binary_reply(struct slice asked, struct slice reply, struct merge_sink *sink)
{
	const char *p = asked.p, *end = asked.p + asked.n;
	while (p < end) {
		struct binary_asked a;
		memcpy(&a, p, sizeof(a));
		struct slice key = { p + sizeof(a), a.key_n };
		p = key.p + key.n;
		switch (binary_opcode_of(a.opcode)->kind) {
		case KIND_GET:
		case KIND_GAT: binary_reply_read(sink, &a, key, &reply); break;
		case KIND_STAT: binary_reply_stats(sink, &a, reply); break;
		case KIND_NOOP:
			/* Behind gets, it tells whether one of them has failed. */
			if (slice_eq(first_line(reply), SLICE("END"))) reply = SLICE("OK\r\n");
			binary_reply_line(sink, &a, reply);
			break;
		default: binary_reply_line(sink, &a, reply); break;
		}
	}
}

/* --- requests ------------------------------------------------------------------------------ */

struct binary_request {
	const struct binary_opcode *op;
	struct binary_asked asked;
	uint64_t cas;
	struct slice extras, key, value; /* the bytes may not be here yet */
	size_t n;			 /* all of it, in bytes           */
};

/* What the header at `data` says. */
static void binary_read_header(const char *data, struct binary_request *r)
{
	uint32_t body_n = get_u32(data + BODY_AT);
	const char *p = data + HEADER;
	r->asked.opcode = (uint8_t)data[OPCODE_AT];
	r->asked.key_n = 0;
	memcpy(r->asked.opaque, data + OPAQUE_AT, OPAQUE);
	r->op = binary_opcode_of(r->asked.opcode);
	r->cas = get_u64(data + CAS_AT);
	r->extras = (struct slice){ p, (uint8_t)data[EXTRAS_AT] };
	r->key = (struct slice){ p + r->extras.n, get_u16(data + KEY_AT) };
	r->value = (struct slice){ r->key.p + r->key.n, body_n - r->extras.n - r->key.n };
	r->n = HEADER + (size_t)body_n;
}

/* What memcached closes the connection for; STATUS_OK: nothing. */
static enum binary_status binary_check_form(const struct binary_request *r)
{
	const uint8_t form = r->op->form;
	if (HEADER + r->extras.n + r->key.n > r->n) return STATUS_UNKNOWN_COMMAND;
	if (r->key.n > MC_KEY_MAX) return STATUS_INVALID;
	if (r->op->kind == KIND_UNKNOWN) return STATUS_OK;
	bool extras = r->extras.n == r->op->extras || ((form & LESS) && r->extras.n == 0);
	bool key = form & KEY ? r->key.n > 0 : (form & ANY_KEY) || r->key.n == 0;
	bool value = (form & VALUE) || r->value.n == 0;
	return extras && key && value ? STATUS_OK : STATUS_INVALID;
}

struct scratch_sink {
	struct merge_sink sink;
	struct scratch *out;
};

static void binary_emit(struct merge_sink *sink, int part, struct slice bytes)
{
	(void)part;
	scratch_puts(((struct scratch_sink *)sink)->out, bytes);
}

/* A request on its way into the text protocol. */
struct binary_maker {
	struct parser *parser;
	const struct codec_limits *limits;
	struct binary_request r;
	struct mc_binary *out;
	size_t asked_n; /* the parser's memory begins with `asked` */
	bool odd;	/* the key can only travel in base64       */
};

/* A whole reply, behind what is in `tmp`. */
static struct slice binary_put_reply(struct scratch *tmp, const struct binary_asked *a,
				     enum binary_status status, struct slice text)
{
	struct scratch_sink s = { { .emit = binary_emit }, tmp };
	size_t begin = tmp->n;
	binary_reply_plain(&s.sink, a, (struct binary_head){ .status = status }, text);
	return (struct slice){ tmp->p + begin, tmp->n - begin };
}

static enum parse_result binary_refuse(struct binary_maker *m, enum parse_result how,
				       enum binary_status status, struct slice text)
{
	m->out->cmd.error = binary_put_reply(&m->parser->tmp, &m->r.asked, status, text);
	m->out->cmd.consumed = how == PARSE_ERROR ? m->r.n : HEADER; /* the rest may not be here */
	if (how == PARSE_SKIP) m->out->skip = m->r.n - HEADER;
	return how;
}

static enum parse_result binary_refuse_as(struct binary_maker *m, enum parse_result how,
					  enum binary_status status)
{
	return binary_refuse(m, how, status, binary_status_text(status));
}

/* With its key if it is a read, whose replies need it. */
static void binary_remember(struct binary_maker *m, const struct binary_request *r)
{
	struct scratch *tmp = &m->parser->tmp;
	struct binary_asked a = r->asked;
	bool reads = r->op->kind == KIND_GET || r->op->kind == KIND_GAT;
	if (reads) a.key_n = (uint8_t)r->key.n;
	scratch_put(tmp, &a, sizeof(a));
	if (reads) scratch_puts(tmp, r->key);
	m->asked_n = tmp->n;
}

/* The line is complete but for its CRLF. Its keys are in argv, from `first` on. */
static enum parse_result binary_finish(struct binary_maker *m, const struct op_info *info,
				       uint32_t first, uint32_t key_count)
{
	struct scratch *tmp = &m->parser->tmp;
	struct mc_binary *out = m->out;
	struct command *cmd = &out->cmd;
	scratch_put(tmp, "\r\n", 2);
	cmd->info = info;
	cmd->argv = m->parser->argv;
	cmd->argc = first + key_count;
	cmd->first_key = first;
	cmd->key_step = 1;
	cmd->key_count = key_count;
	if (key_count > 0) cmd->key = cmd->argv[first];
	cmd->head = (struct slice){ tmp->p + m->asked_n, tmp->n - m->asked_n };
	out->asked = (struct slice){ tmp->p, m->asked_n };
	return PARSE_OK;
}

/* A verb and this request's key. */
static struct scratch *binary_begin_line(struct binary_maker *m, struct slice verb)
{
	struct slice *argv = parser_argv(m->parser, 2);
	argv[0] = verb;
	argv[1] = m->r.key;
	scratch_puts(&m->parser->tmp, verb);
	return &m->parser->tmp;
}

/* The text protocol has no numbers for times after January 2038. */
static int32_t get_exptime(const char *p)
{
	uint32_t v = get_u32(p);
	return v > INT32_MAX ? INT32_MAX : (int32_t)v;
}

static bool binary_is_plain(struct slice key)
{
	return mc_span(key.p, key.p + key.n) == key.p + key.n;
}

/* --- classic commands ---------------------------------------------------------------------- */

/* Is there one more whole request, which can be part of the same `gets`? */
static bool binary_next_of_batch(const char *data, size_t n, struct binary_request *r)
{
	if (n < HEADER || !mc_binary_begins(data[0])) return false;
	binary_read_header(data, r);
	if (binary_check_form(r) != STATUS_OK || n < r->n) return false;
	return r->op->kind == KIND_NOOP || (r->op->kind == KIND_GET && binary_is_plain(r->key));
}

/* Each key was asked for by itself: a server that fails must not hide what the others have. */
#define BATCH_OP(which_tags)                                                         \
	{                                                                            \
		.name = "gets", .id = MC_GETS, .access = OP_READ, .route = OP_SPLIT, \
		.merge = MERGE_VALUES, .shape = MC_SHAPE_GETS, .keep_sent = true,    \
		.tags = (which_tags), .partial = true                                \
	}
static const struct op_info batch_op = BATCH_OP(0);
static const struct op_info tagged_batch_op = BATCH_OP(OP_TAGS_REPLY);

/* `gets` for this request. If it is quiet, also for the quiet ones behind it, and for the one that
 * ends them. */
static enum parse_result binary_make_gets(struct binary_maker *m, const char *data, size_t n)
{
	struct binary_request r = m->r;
	uint32_t keys = 0;
	size_t at = 0;
	do {
		at += r.n;
		binary_remember(m, &r);
		if (r.op->kind == KIND_NOOP) break;
		parser_argv(m->parser, keys + 2)[keys + 1] = r.key;
		keys++;
	} while ((r.op->form & QUIET) && keys < m->limits->args_max &&
		 binary_next_of_batch(data + at, n - at, &r));
	struct slice *argv = m->parser->argv;
	argv[0] = SLICE("gets");
	scratch_puts(&m->parser->tmp, argv[0]);
	for (uint32_t i = 1; i <= keys; i++) mc_rebuild_arg(&m->parser->tmp, argv[i]);
	m->out->cmd.consumed = at;
	return binary_finish(m, m->limits->cas_tags ? &tagged_batch_op : &batch_op, 1, keys);
}

static enum parse_result binary_make_gats(struct binary_maker *m)
{
	struct scratch *line = binary_begin_line(m, SLICE("gats"));
	mc_rebuild_i64(line, get_exptime(m->r.extras.p));
	mc_rebuild_arg(line, m->r.key);
	return binary_finish(m, (m->limits->cas_tags ? mc_tagged_ops : mc_ops) + MC_GATS, 1, 1);
}

static enum parse_result binary_make_classic_store(struct binary_maker *m, enum mc_op id,
						   struct slice verb)
{
	const struct binary_request *r = &m->r;
	const bool has_extras = r->extras.n > 0;
	const bool tagged = r->cas && m->limits->cas_tags;
	if (r->cas && !has_extras) return binary_refuse_as(m, PARSE_ERROR, STATUS_NOT_SUPPORTED);
	struct scratch *line = binary_begin_line(m, r->cas ? SLICE("cas") : verb);
	mc_rebuild_arg(line, r->key);
	mc_rebuild_u64(line, has_extras ? get_u32(r->extras.p) : 0);
	mc_rebuild_i64(line, has_extras ? get_exptime(r->extras.p + 4) : 0);
	mc_rebuild_u64(line, r->value.n);
	if (tagged) {
		scratch_put(line, " ", 1);
		mc_put_token(line, r->cas);
	} else if (r->cas) {
		mc_rebuild_u64(line, r->cas);
	}
	return binary_finish(m, (tagged ? mc_tagged_ops : mc_ops) + (r->cas ? MC_CAS : id), 1, 1);
}

static enum parse_result binary_make_classic(struct binary_maker *m, enum mc_op id,
					     struct slice verb)
{
	if (m->r.cas) return binary_refuse_as(m, PARSE_ERROR, STATUS_NOT_SUPPORTED);
	struct scratch *line = binary_begin_line(m, verb);
	mc_rebuild_arg(line, m->r.key);
	if (id == MC_TOUCH) mc_rebuild_i64(line, get_exptime(m->r.extras.p));
	if (id == MC_INCR || id == MC_DECR) mc_rebuild_u64(line, get_u64(m->r.extras.p));
	return binary_finish(m, &mc_ops[id], 1, 1);
}

/* For servers that do not know meta commands. */
static enum parse_result binary_make_old(struct binary_maker *m)
{
	if (m->odd)
		return binary_refuse(m, PARSE_ERROR, STATUS_INVALID,
				     SLICE("the servers take no keys with blanks or line ends"));
	switch (m->r.op->kind) {
	case KIND_SET: return binary_make_classic_store(m, MC_SET, SLICE("set"));
	case KIND_ADD: return binary_make_classic_store(m, MC_ADD, SLICE("add"));
	case KIND_REPLACE: return binary_make_classic_store(m, MC_REPLACE, SLICE("replace"));
	case KIND_APPEND: return binary_make_classic_store(m, MC_APPEND, SLICE("append"));
	case KIND_PREPEND: return binary_make_classic_store(m, MC_PREPEND, SLICE("prepend"));
	case KIND_INCREMENT: return binary_make_classic(m, MC_INCR, SLICE("incr"));
	case KIND_DECREMENT: return binary_make_classic(m, MC_DECR, SLICE("decr"));
	case KIND_TOUCH: return binary_make_classic(m, MC_TOUCH, SLICE("touch"));
	default: return binary_make_classic(m, MC_DELETE, SLICE("delete"));
	}
}

/* --- meta commands ------------------------------------------------------------------------- */

static void binary_put_key(struct binary_maker *m)
{
	struct scratch *line = &m->parser->tmp;
	scratch_put(line, " ", 1);
	if (m->odd) mc_put_base64(m->r.key, line);
	else scratch_puts(line, m->r.key);
}

static void binary_put_flag(struct scratch *line, const char *flag, uint64_t v)
{
	scratch_puts(line, slice_of(flag));
	scratch_put_u64(line, v);
}

static void binary_put_store_flags(struct scratch *line, const struct binary_request *r)
{
	static const char *const modes[] = {
		[KIND_SET] = "",       [KIND_ADD] = " ME",     [KIND_REPLACE] = " MR",
		[KIND_APPEND] = " MA", [KIND_PREPEND] = " MP",
	};
	const bool has_extras = r->extras.n > 0;
	scratch_puts(line, SLICE(" c"));
	/* With a token memcached takes add and replace for a set. */
	if (!r->cas || !has_extras) scratch_puts(line, slice_of(modes[r->op->kind]));
	if (!has_extras) return;
	binary_put_flag(line, " F", get_u32(r->extras.p));
	binary_put_flag(line, " T", (uint64_t)get_exptime(r->extras.p + 4));
}

/* Extras: how much, with which value to begin, and when that expires; all bits set: not at all. */
static void binary_put_count_flags(struct scratch *line, const struct binary_request *r)
{
	const char *delta = r->extras.p, *initial = delta + 8, *exptime = initial + 8;
	scratch_puts(line, r->op->kind == KIND_DECREMENT ? SLICE(" MD v c") : SLICE(" v c"));
	binary_put_flag(line, " D", get_u64(delta));
	if (get_u32(exptime) == UINT32_MAX) return;
	binary_put_flag(line, " N", (uint64_t)get_exptime(exptime));
	binary_put_flag(line, " J", get_u64(initial));
}

static enum parse_result binary_make_meta(struct binary_maker *m)
{
	static const struct slice verbs[] = { SLICE("mg"), SLICE("ms"), SLICE("md"), SLICE("ma") };
	const struct binary_request *r = &m->r;
	const enum binary_kind kind = r->op->kind;
	const bool reads = kind == KIND_GET || kind == KIND_GAT || kind == KIND_TOUCH;
	const bool counts = kind == KIND_INCREMENT || kind == KIND_DECREMENT;
	enum mc_op id = reads ? MC_MG : counts ? MC_MA : kind == KIND_DELETE ? MC_MD : MC_MS;
	if (m->odd && r->key.n > MC_BASE64_KEY_MAX)
		return binary_refuse(m, PARSE_ERROR, STATUS_INVALID,
				     SLICE("a key with blanks or line ends may have 186 bytes"));
	struct scratch *line = binary_begin_line(m, verbs[id - MC_MG]);
	binary_put_key(m);
	if (id == MC_MS) {
		mc_rebuild_u64(line, r->value.n);
		binary_put_store_flags(line, r);
	}
	if (counts) binary_put_count_flags(line, r);
	if (reads) scratch_puts(line, kind == KIND_TOUCH ? SLICE(" f c") : SLICE(" v f c"));
	if (reads && r->extras.n > 0)
		binary_put_flag(line, " T", (uint64_t)get_exptime(r->extras.p));
	if (m->odd) scratch_puts(line, SLICE(" b"));
	if (r->cas && !reads) {
		scratch_puts(line, SLICE(" C"));
		if (m->limits->cas_tags) mc_put_token(line, r->cas);
		else scratch_put_u64(line, r->cas);
	}
	return binary_finish(m, (m->limits->cas_tags ? mc_client_tagged_ops : mc_ops) + id, 1, 1);
}

/* --- any request --------------------------------------------------------------------------- */

/* Without a key, or with one that is none of the servers' business. */
static enum parse_result binary_make_other(struct binary_maker *m)
{
	const struct binary_request *r = &m->r;
	struct scratch *line = &m->parser->tmp;
	struct slice *argv = parser_argv(m->parser, 2);
	switch (r->op->kind) {
	case KIND_FLUSH:
		if (!m->limits->allow_flush)
			return binary_refuse_as(m, PARSE_ERROR, STATUS_AUTH_ERROR);
		scratch_puts(line, SLICE("flush_all"));
		if (r->extras.n > 0) mc_rebuild_i64(line, get_exptime(r->extras.p));
		return binary_finish(m, &mc_ops[MC_FLUSH_ALL], 0, 0);
	case KIND_STAT:
		if (mc_are_server_stats(r->key)) {
			scratch_puts(line, SLICE("stats"));
			mc_rebuild_arg(line, r->key);
			return binary_finish(m, &mc_ops[MC_SERVER_STATS], 0, 0);
		}
		argv[1] = r->key;
		binary_finish(m, &mc_ops[MC_STATS], 0, 0);
		m->out->cmd.argc = r->key.n > 0 ? 2 : 1;
		return PARSE_OK;
	case KIND_QUIT:
		m->out->cmd.flags = CMD_CLOSE;
		return binary_finish(m, &mc_ops[MC_QUIT], 0, 0);
	case KIND_VERSION: return binary_finish(m, &mc_ops[MC_VERSION], 0, 0);
	case KIND_VERBOSITY: return binary_finish(m, &mc_ops[MC_VERBOSITY], 0, 0);
	default: return binary_finish(m, &mc_ops[MC_MN], 0, 0);
	}
}

static enum parse_result binary_make(struct binary_maker *m, const char *data, size_t n)
{
	const struct binary_request *r = &m->r;
	m->out->cmd.consumed = r->n;
	m->out->has_value = r->op->form & VALUE;
	m->out->value = r->value;
	m->odd = !binary_is_plain(r->key);
	if (r->op->kind == KIND_GET && !m->odd) return binary_make_gets(m, data, n);
	binary_remember(m, r);
	if (!(r->op->form & KEY)) return binary_make_other(m);
	if (r->op->kind == KIND_GAT && !m->odd) return binary_make_gats(m);
	if (m->limits->meta_unsure) return PARSE_UNSURE;
	return m->limits->meta_commands ? binary_make_meta(m) : binary_make_old(m);
}

/* As memcached does, so that nobody reads the old value for the new one, the key is deleted. */
static enum parse_result binary_refuse_value(struct binary_maker *m)
{
	static const struct binary_opcode delete = { KIND_DELETE, 0, KEY };
	struct scratch *tmp = &m->parser->tmp;
	enum parse_result deletes = PARSE_ERROR;
	m->odd = !binary_is_plain(m->r.key);
	if (m->r.op->kind == KIND_SET) {
		m->r.op = &delete;
		m->r.cas = 0;
		if (!m->odd) deletes = binary_make_old(m);
		else if (m->limits->meta_commands) deletes = binary_make_meta(m);
	}
	if (deletes != PARSE_OK) scratch_clear(tmp);
	size_t head_n = tmp->n;
	binary_refuse_as(m, PARSE_SKIP, STATUS_TOO_LARGE);
	m->out->cmd.head = (struct slice){ tmp->p, head_n }; /* the memory may have moved */
	return PARSE_SKIP;
}

enum parse_result mc_binary_parse(struct parser *p, const struct codec_limits *limits,
				  const char *data, size_t n, struct mc_binary *out)
{
	struct binary_maker m = { .parser = p, .limits = limits, .out = out };
	struct binary_request *r = &m.r;
	*out = (struct mc_binary){ .need = HEADER };
	if (n > 0 && !mc_binary_begins(data[0])) {
		out->cmd.consumed = n;
		return PARSE_FATAL;
	}
	if (n < HEADER) return PARSE_NEED;
	scratch_clear(&p->tmp);
	binary_read_header(data, r);
	enum binary_status wrong = binary_check_form(r);
	if (wrong) return binary_refuse_as(&m, PARSE_FATAL, wrong);
	if (r->op->kind == KIND_UNKNOWN)
		return binary_refuse_as(&m, PARSE_SKIP, STATUS_UNKNOWN_COMMAND);
	out->need = r->n - r->value.n;
	if (n < out->need) return PARSE_NEED;
	if (r->value.n > limits->value_max_bytes || r->n + 2 > limits->request_max_bytes)
		return binary_refuse_value(&m);
	out->need = r->n;
	return n < r->n ? PARSE_NEED : binary_make(&m, data, n);
}

/* --- logging in ---------------------------------------------------------------------------- */

enum {
	OPCODE_VERSION = 0x0b,
	OPCODE_SASL_LIST = 0x20,
	OPCODE_SASL_AUTH = 0x21,
	OPCODE_SASL_STEP = 0x22,
	MECHANISM_MAX = 32,
};

bool mc_binary_is_sasl(const char *data, size_t n)
{
	return n > OPCODE_AT && data[OPCODE_AT] >= OPCODE_SASL_LIST &&
	       data[OPCODE_AT] <= OPCODE_SASL_STEP;
}

bool mc_binary_is_free(const char *data, size_t n)
{
	return n > OPCODE_AT && data[OPCODE_AT] == OPCODE_VERSION;
}

/* What memcached closes the connection for; STATUS_OK: nothing. */
static enum binary_status login_check_form(const struct binary_request *r)
{
	if (HEADER + r->extras.n + r->key.n > r->n) return STATUS_UNKNOWN_COMMAND;
	if (!mc_binary_is_sasl((const char[]){ 0, (char)r->asked.opcode }, 2))
		return STATUS_AUTH_ERROR;
	const bool lists = r->asked.opcode == OPCODE_SASL_LIST;
	bool good = lists ? r->n == HEADER : r->extras.n == 0 && r->key.n > 0;
	return good && r->key.n <= MC_KEY_MAX ? STATUS_OK : STATUS_INVALID;
}

/* "[who to be] NUL user NUL password". Nobody may be somebody else. */
static bool login_read_plain(struct slice text, struct mc_login *out)
{
	const char *end = text.p + text.n;
	const char *user = text.n > 0 ? memchr(text.p, 0, text.n) : NULL;
	const char *password = user ? memchr(user + 1, 0, (size_t)(end - user - 1)) : NULL;
	if (!password) return false;
	struct slice other = { text.p, (size_t)(user - text.p) };
	out->user = (struct slice){ user + 1, (size_t)(password - user - 1) };
	out->password = (struct slice){ password + 1, (size_t)(end - password - 1) };
	return other.n == 0 || slice_eq(other, out->user);
}

/* A whole request of good form. */
static void login_read(struct scratch *tmp, const struct binary_request *r, struct mc_login *out)
{
	const bool plain = r->key.n == 5 && strncasecmp(r->key.p, "PLAIN", 5) == 0;
	out->steps = r->asked.opcode == OPCODE_SASL_STEP;
	out->awaits_step = plain && !out->steps && r->value.n == 0;
	if (r->asked.opcode == OPCODE_SASL_LIST)
		out->answer = binary_put_reply(tmp, &r->asked, STATUS_OK, SLICE("PLAIN"));
	else if (out->awaits_step)
		out->answer = binary_put_reply(tmp, &r->asked, STATUS_AUTH_CONTINUE, SLICE(""));
	else if (plain) out->tries = login_read_plain(r->value, out);
	if (out->tries)
		out->welcome = binary_put_reply(tmp, &r->asked, STATUS_OK, SLICE("Authenticated"));
}

enum parse_result mc_binary_parse_login(struct parser *p, const char *data, size_t n,
					struct mc_login *out)
{
	struct binary_request r;
	*out = (struct mc_login){ .consumed = HEADER, .need = HEADER };
	if (n < HEADER) return PARSE_NEED;
	binary_read_header(data, &r);
	enum binary_status wrong = login_check_form(&r);
	bool large = !wrong && (r.key.n > MECHANISM_MAX || r.value.n > MC_LOGIN_MAX);
	if (large) out->skip = r.n - HEADER;
	else if (!wrong) out->need = out->consumed = r.n;
	if (n < out->need) return PARSE_NEED;
	enum binary_status status = large ? STATUS_INVALID : wrong ? wrong : STATUS_AUTH_ERROR;
	scratch_clear(&p->tmp);
	scratch_reserve(&p->tmp, 256); /* for two replies: the first must not move */
	out->answer = binary_put_reply(&p->tmp, &r.asked, status, binary_status_text(status));
	if (wrong || large) return wrong ? PARSE_FATAL : PARSE_SKIP;
	login_read(&p->tmp, &r, out);
	return PARSE_OK;
}

static enum parse_result binary_parse_nothing(struct parser *p, const struct codec_limits *limits,
					      const char *data, size_t n,
					      struct parse_resume *resume, struct command *cmd,
					      size_t *skip_out)
{
	(void)p, (void)limits, (void)data, (void)n, (void)resume, (void)cmd, (void)skip_out;
	return PARSE_BINARY;
}

const struct codec codec_mc_binary = {
	.protocol = PROTOCOL_MEMCACHED,
	.name = "memcached binary",
	.parse_request = binary_parse_nothing,
};
