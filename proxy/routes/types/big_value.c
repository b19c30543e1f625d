/* big_value.c - BigValueRoute and L1L2SizeSplitRoute: a large value is stored under other keys. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "proxy/routes/types/first_read.h"

/* As mcrouter has it: the key holds "1-COUNT-NUMBER", with a flag that says so, and the pieces are
 * the values of KEY:0:NUMBER, KEY:1:NUMBER ...
 *
 * L1L2SizeSplitRoute does the same with a single piece, in its other child: the key holds
 * "xNUMBER", and the piece is KEY|==|xNUMBER. mcrouter's markers are read too: an empty one
 * stands for KEY in the other child, and one of digits for KEY|==|DIGITS.
 *
 * NUMBER is a hash of the value. So the pieces of an old value stay good until the key names the
 * new ones, and writing the same value again adds no items. */

enum {
	FLAG_BIG = 0x8000,
	FLAG_ELSEWHERE = 0x20,
	PIECES_MAX = 99999,
	MARKER_MAX = 20,      /* bytes of an L1L2SizeSplitRoute's marker: a number of 64 bits */
	SHORT_NUMBER_MAX = 6, /* digits; mcrouter's markers are random, and almost never so short */
	PIECE_NAME_MAX = 27,  /* bytes behind the key: ":99999:", and a number of 64 bits */
};

struct piece {
	struct slice bytes; /* with a line end */
	struct buf *buf;    /* they lie in it  */
};

struct big_value {
	bool is_begun;	 /* the value is known to be in pieces */
	bool has_looked; /* `append`, `prepend`: the key's own item has been read */
	uint64_t number;
	char marker[MARKER_MAX + 1]; /* L1L2SizeSplitRoute: in place of `number` */
	/* `add`, `replace` and `cas` may fail, and must then leave the stored value alone, which
	 * may have the same pieces. So they add the pieces, and renew those that existed
	 * afterwards. */
	bool adds_pieces, pieces_existed, is_stored;
	struct slice exptime; /* as the client wrote it; empty: the request has none */
	uint32_t flags;	      /* of the client's value                               */
	struct slice token;   /* the same; it lies in `memory`                       */
	struct buf *memory;
	uint32_t count, asked, answered;
	struct piece *pieces;
	uint32_t room; /* for so many of them: who names many need not have them */
};

static struct big_value *big_of(struct fan *f)
{
	return fan_state(f);
}

static void big_fini(struct fan *f)
{
	const struct big_value *b = big_of(f);
	for (uint32_t i = 0; i < b->room; i++)
		if (b->pieces[i].buf) buf_unref(b->pieces[i].buf);
	if (b->memory) buf_unref(b->memory);
	free(b->pieces);
}

static struct piece *big_piece(struct big_value *b, uint32_t i)
{
	if (i >= b->room) {
		const uint32_t room = 2 * i + 8;
		b->pieces = xreallocarray(b->pieces, room, sizeof(*b->pieces));
		memset(b->pieces + b->room, 0, (room - b->room) * sizeof(*b->pieces));
		b->room = room;
	}
	return &b->pieces[i];
}

/* "set KEY FLAGS EXPTIME BYTES", and with `cas` a token */
enum { WORD_VERB, WORD_KEY, WORD_FLAGS, WORD_EXPTIME, WORD_BYTES, WORD_TOKEN, WORDS };

static uint32_t pieces_of(const struct route_spec *s, uint64_t bytes)
{
	const uint64_t piece = s->options.big_value.piece_bytes;
	const uint64_t count = (bytes + piece - 1) / piece;
	return count <= PIECES_MAX ? (uint32_t)count : 0;
}

/* L1L2SizeSplitRoute: is such a value for the second child? */
static bool is_for_other(const struct route_spec *s, const struct slice words[WORDS],
			 uint64_t bytes)
{
	uint64_t exptime;
	if (s->options.by_size.threshold_bytes == 0 || bytes < s->options.by_size.threshold_bytes)
		return false;
	/* 0: for ever; negative: not at all. */
	return slice_number(words[WORD_EXPTIME], &exptime) &&
	       (exptime == 0 || exptime >= s->options.by_size.ttl_threshold_s);
}

static bool has_only(struct slice text, const char *bytes)
{
	for (size_t i = 0; i < text.n; i++)
		if (text.p[i] == '\0' || !strchr(bytes, text.p[i])) return false;
	return true;
}

/* L1L2SizeSplitRoute: is an item with this text and FLAG_ELSEWHERE a marker? */
static bool is_marker(struct slice text)
{
	enum { HEX_DIGITS = 16 };
	if (text.n == 1 + HEX_DIGITS && text.p[0] == 'x')
		return has_only((struct slice){ text.p + 1, HEX_DIGITS }, "0123456789abcdef");
	return text.n <= MARKER_MAX && has_only(text, "0123456789");
}

/* Such a marker is more likely a client's own value. It counts as one if the other child has
 * nothing for it. */
static bool is_short_number(struct slice marker)
{
	return marker.n > 0 && marker.n <= SHORT_NUMBER_MAX;
}

/* A client's value that looks like a marker goes to the other child, whatever its size. */
static bool may_look_like_marker(const struct slice words[WORDS], uint64_t bytes)
{
	uint64_t flags;
	return bytes <= MARKER_MAX && slice_number(words[WORD_FLAGS], &flags) &&
	       flags & FLAG_ELSEWHERE;
}

/* The same of `ms KEY BYTES FLAG...`. */
static bool meta_may_look_like_marker(struct slice head)
{
	enum { META_BYTES = 2, META_WORDS = META_BYTES + 1 + MC_META_FLAGS_MAX };
	struct slice words[META_WORDS];
	const uint32_t count = mc_split_line(head, META_WORDS, words);
	uint64_t bytes, flags;
	if (count <= META_BYTES || !slice_number(words[META_BYTES], &bytes) || bytes > MARKER_MAX)
		return false;
	for (uint32_t i = META_BYTES + 1; i < count && i < META_WORDS; i++)
		if (slice_begins(words[i], SLICE("F")) &&
		    slice_number((struct slice){ words[i].p + 1, words[i].n - 1 }, &flags))
			return flags & FLAG_ELSEWHERE;
	return false;
}

/* `ms` is never split, and a long key leaves no room for the name of a piece. */
static bool can_split(const struct op_info *info, struct slice key)
{
	return info->id != MC_MS && key.n + PIECE_NAME_MAX <= MC_KEY_MAX;
}

/* Is this a value that may not stay whole in the first child? */
static bool big_is_split(const struct route_spec *s, const struct ask *ask)
{
	struct slice words[WORDS];
	uint64_t bytes;
	if (ask->info->id == MC_MS)
		return s->type == ROUTE_BY_SIZE && meta_may_look_like_marker(ask->head);
	if (ask->info->id < MC_SET || ask->info->id > MC_CAS || ask->info->id == MC_APPEND ||
	    ask->info->id == MC_PREPEND)
		return false;
	if (mc_split_line(ask->head, WORDS, words) <= WORD_BYTES ||
	    !slice_number(words[WORD_BYTES], &bytes))
		return false;
	if (!can_split(ask->info, ask->key))
		return s->type == ROUTE_BY_SIZE && may_look_like_marker(words, bytes);
	if (s->type != ROUTE_BY_SIZE) return pieces_of(s, bytes) > 1;
	return is_for_other(s, words, bytes) || may_look_like_marker(words, bytes);
}

static bool is_by_size(const struct fan *f)
{
	return f->by->spec->type == ROUTE_BY_SIZE;
}

static void name_piece(struct fan *f, uint32_t i, struct scratch *out)
{
	const struct big_value *b = big_of(f);
	scratch_puts(out, f->key);
	if (!is_by_size(f)) scratch_printf(out, ":%u:%llu", i, (unsigned long long)b->number);
	else if (b->marker[0]) scratch_printf(out, "|==|%s", b->marker);
}

/* Store or read the next piece. */
static void big_ask_piece(struct fan *f)
{
	struct big_value *b = big_of(f);
	const uint32_t i = b->asked++;
	const struct slice own = f->key;
	struct scratch key = { 0 }, line = { 0 };
	const struct piece *piece = big_piece(b, i);
	enum mc_op op = b->adds_pieces ? MC_ADD : MC_SET;
	name_piece(f, i, &key);
	f->key = scratch_slice(&key);
	if (mc_group(f->info) == OP_UPDATE_LIKE) {
		scratch_printf(&line, "%s %.*s %u %.*s %zu\r\n", mc_ops[op].name, (int)key.n, key.p,
			       is_by_size(f) ? b->flags : 0, (int)b->exptime.n, b->exptime.p,
			       piece->bytes.n - 2);
	} else if (b->exptime.n > 0) {
		op = MC_GAT;
		scratch_printf(&line, "gat %.*s %.*s\r\n", (int)b->exptime.n, b->exptime.p,
			       (int)key.n, key.p);
	} else {
		op = MC_GET;
		scratch_printf(&line, "get %.*s\r\n", (int)key.n, key.p);
	}
	fan_send(f, is_by_size(f) ? 1 : 0, FAN_AWAITED, &mc_ops[op], scratch_slice(&line),
		 piece->bytes, piece->buf);
	f->key = own;
	scratch_fini(&key);
	scratch_fini(&line);
}

/* Begin with as many as may be on their way at the same time. */
static void big_ask_first(struct fan *f)
{
	const uint32_t most = is_by_size(f) ? 1 : f->by->spec->options.big_value.batch_size;
	while (big_of(f)->asked < big_of(f)->count && big_of(f)->asked < most) big_ask_piece(f);
}

static struct big_value *big_start(struct fan *f, uint32_t count, uint64_t number)
{
	struct big_value *b = big_of(f);
	b->is_begun = true;
	b->count = count;
	b->number = number;
	return b;
}

/* --- ... writing */

/* The value of a write, without its line end. A short value stands behind the line. */
static struct slice value_of(const struct fan *f)
{
	const char *newline = memchr(f->head.p, '\n', f->head.n);
	struct slice value = f->body;
	if (value.n == 0)
		value =
		    (struct slice){ newline + 1, (size_t)(f->head.p + f->head.n - newline - 1) };
	value.n -= 2;
	return value;
}

static void big_cut(struct fan *f, const struct slice words[WORDS])
{
	struct slice value = value_of(f);
	const size_t most = is_by_size(f) ? value.n : f->by->spec->options.big_value.piece_bytes;
	const uint32_t count = is_by_size(f) ? 1 : pieces_of(f->by->spec, value.n);
	uint64_t flags = 0;
	slice_number(words[WORD_FLAGS], &flags);
	/* Equal names must mean equal pieces. They also depend on the size, or hold the flags. */
	struct big_value *b =
	    big_start(f, count, hash_spooky64(value, (uint32_t)(is_by_size(f) ? flags : most)));
	snprintf(b->marker, sizeof(b->marker), "x%016llx", (unsigned long long)b->number);
	b->exptime = words[WORD_EXPTIME];
	b->adds_pieces = f->info->id != MC_SET && !f->is_unheard;
	b->flags = (uint32_t)flags;
	for (uint32_t i = 0; i < count; i++) {
		const size_t n = value.n < most ? value.n : most;
		struct piece *p = big_piece(b, i);
		p->buf = buf_get(&f->core->bufs, n + 2);
		p->bytes = (struct slice){ p->buf->data, n + 2 };
		memcpy(mempcpy(p->buf->data, value.p, n), "\r\n", 2);
		p->buf->len = (uint32_t)(n + 2);
		value.p += n;
		value.n -= n;
	}
}

/* All pieces are there: now the key may name them. */
static void big_put_index(struct fan *f)
{
	struct slice words[WORDS];
	const uint32_t count = mc_split_line(f->head, WORDS, words);
	const unsigned long long number = big_of(f)->number;
	struct scratch line = { 0 };
	char index[64];
	const int n = is_by_size(f) ? snprintf(index, sizeof(index), "%s\r\n", big_of(f)->marker)
				    : snprintf(index, sizeof(index), "1-%u-%llu\r\n",
					       big_of(f)->count, number);
	scratch_printf(&line, "%s %.*s %u %.*s %d", f->info->name, (int)f->key.n, f->key.p,
		       big_of(f)->flags | (is_by_size(f) ? FLAG_ELSEWHERE : FLAG_BIG),
		       (int)words[WORD_EXPTIME].n, words[WORD_EXPTIME].p, n - 2);
	if (count > WORD_TOKEN)
		scratch_printf(&line, " %.*s", (int)words[WORD_TOKEN].n, words[WORD_TOKEN].p);
	scratch_puts(&line, SLICE("\r\n"));
	fan_send(f, 0, FAN_AWAITED, f->info, scratch_slice(&line),
		 (struct slice){ index, (size_t)n }, NULL);
	scratch_fini(&line);
}

/* L1L2SizeSplitRoute: the second child fails. So the first has the value, but not for long. */
static void big_put_whole(struct fan *f)
{
	struct scratch head = { 0 };
	big_of(f)->is_begun = false;
	mc_put_exptime(f->info, f->head, (int32_t)f->by->spec->options.by_size.failure_ttl_s, true,
		       clock_wall_us() / 1000000, &head);
	fan_send(f, 0, FAN_AWAITED, f->info, scratch_slice(&head), f->body, f->in);
	scratch_fini(&head);
}

static void say(struct fan *f, enum reply_kind kind, struct slice text)
{
	const struct answer a = { .bytes = text, .kind = kind };
	fan_answer(f, &a);
}

/* L1L2SizeSplitRoute: the second child fails after a conditional write has stored its marker. The
 * value then takes the marker's place, but not for long. */
static void big_replace_marker(struct fan *f)
{
	struct big_value *b = big_of(f);
	struct scratch line = { 0 }, head = { 0 };
	scratch_printf(&line, "set %.*s %u %.*s %zu\r\n", (int)f->key.n, f->key.p, b->flags,
		       (int)b->exptime.n, b->exptime.p, b->pieces->bytes.n - 2);
	mc_put_exptime(&mc_ops[MC_SET], scratch_slice(&line),
		       (int32_t)f->by->spec->options.by_size.failure_ttl_s, true,
		       clock_wall_us() / 1000000, &head);
	b->is_begun = false;
	fan_send(f, 0, FAN_AWAITED, &mc_ops[MC_SET], scratch_slice(&head), b->pieces->bytes,
		 b->pieces->buf);
	scratch_fini(&line);
	scratch_fini(&head);
}

/* A conditional write has stored the key. Now set all pieces, with its lifetime. */
static void big_renew_pieces(struct fan *f)
{
	struct big_value *b = big_of(f);
	b->is_stored = true;
	b->adds_pieces = false;
	b->asked = b->answered = 0;
	big_ask_first(f);
}

/* No client waits, so the key was sent first. A conditional write has not sent any piece yet. */
static void big_on_unheard(struct fan *f, const struct answer *a)
{
	struct big_value *b = big_of(f);
	if (b->asked == 0 && class_of(a) == CLASS_HIT) big_renew_pieces(f);
	else if (b->asked == 0 || b->answered++ == b->count) fan_answer(f, a);
	else if (b->asked < b->count) big_ask_piece(f);
}

static void big_on_piece_stored(struct fan *f, const struct answer *a)
{
	struct big_value *b = big_of(f);
	const bool existed = b->adds_pieces && class_of(a) == CLASS_MISS;
	b->pieces_existed |= existed;
	b->answered++;
	if (class_of(a) != CLASS_HIT && !existed) {
		if (!is_by_size(f) || f->is_unheard) fan_answer(f, a);
		else if (b->is_stored) big_replace_marker(f);
		else big_put_whole(f);
	} else if (b->answered < b->count) {
		if (b->asked < b->count) big_ask_piece(f);
	} else if (b->is_stored) {
		say(f, REPLY_HIT, SLICE("STORED\r\n"));
	} else {
		big_put_index(f);
	}
}

static void big_on_stored(struct fan *f, const struct answer *a)
{
	const struct big_value *b = big_of(f);
	if (!b->is_begun) fan_answer(f, a);
	else if (f->is_unheard && !b->is_stored) big_on_unheard(f, a);
	else if (b->answered < b->count) big_on_piece_stored(f, a);
	else if (b->pieces_existed && class_of(a) == CLASS_HIT) big_renew_pieces(f);
	else fan_answer(f, a); /* of the key itself */
}

/* --- ... reading */

static bool big_read_index(struct slice index, uint32_t *count_out, uint64_t *number_out)
{
	const char *p = index.p + 2, *end = index.p + index.n - 2;
	uint64_t count;
	if (!slice_begins(index, SLICE("1-"))) return false;
	p = mc_digits(p, end, PIECES_MAX, &count);
	if (!p || p == end || *p != '-' || count == 0) return false;
	*count_out = (uint32_t)count;
	return mc_digits(p + 1, end, UINT64_MAX, number_out) == end;
}

/* Is the key's own value one that names the pieces? Then note them. */
static bool big_is_named(struct fan *f, const struct answer *a)
{
	const uint32_t flag = is_by_size(f) ? FLAG_ELSEWHERE : FLAG_BIG;
	struct mc_value v;
	uint32_t count = 1;
	uint64_t number = 0;
	if (class_of(a) != CLASS_HIT || !mc_read_value(a->bytes, &v) || !(v.flags & flag))
		return false;
	const struct slice text = { v.body.p, v.body.n - 2 };
	if (is_by_size(f) ? !is_marker(text) : !big_read_index(v.body, &count, &number))
		return false;
	struct big_value *b = big_start(f, count, number);
	if (is_by_size(f)) memcpy(b->marker, text.p, text.n);
	if (is_by_size(f) && is_short_number(text)) fan_keep(f, a);
	b->flags = v.flags & ~(uint32_t)FLAG_BIG;
	if (v.token.n > 0) b->memory = buf_hold(&f->core->bufs, NULL, v.token, &b->token);
	return true;
}

/* `get` and its like; and `touch`, which has to reach all pieces, and so reads them. */
static void big_on_index(struct fan *f, const struct answer *a)
{
	struct slice words[3];
	const uint32_t count = mc_split_line(f->head, 3, words);
	if (big_is_named(f, a)) {
		if (f->info->id == MC_TOUCH && count > 2) big_of(f)->exptime = words[2];
		else if (f->info->id == MC_GAT || f->info->id == MC_GATS)
			big_of(f)->exptime = words[1];
		big_ask_first(f);
	} else if (f->info->id != MC_TOUCH || class_of(a) == CLASS_FAILED) {
		fan_answer(f, a);
	} else if (class_of(a) == CLASS_HIT) {
		say(f, REPLY_HIT, SLICE("TOUCHED\r\n"));
	} else {
		fan_answer_empty(f, false);
	}
}

/* `append` and `prepend` would change the names of the pieces. */
static void big_on_look(struct fan *f, const struct answer *a)
{
	const bool has_looked = big_of(f)->has_looked;
	big_of(f)->has_looked = true;
	if (has_looked || class_of(a) == CLASS_FAILED) fan_answer(f, a);
	else if (big_is_named(f, a) && f->kept[CLASS_HIT].count == 0)
		say(f, REPLY_ERROR, SLICE("CLIENT_ERROR the value is stored in pieces\r\n"));
	else fan_ask(f, 0, FAN_AWAITED);
}

static void big_answer_whole(struct fan *f)
{
	const struct big_value *b = big_of(f);
	struct scratch line = { 0 };
	struct outq out = { 0 };
	size_t bytes = 0;
	if (f->info->id == MC_TOUCH) {
		say(f, REPLY_HIT, SLICE("TOUCHED\r\n"));
		return;
	}
	for (uint32_t i = 0; i < b->count; i++) bytes += b->pieces[i].bytes.n - 2;
	scratch_printf(&line, "VALUE %.*s %u %zu", (int)f->key.n, f->key.p, b->flags, bytes);
	if (b->token.n > 0) scratch_printf(&line, " %.*s", (int)b->token.n, b->token.p);
	scratch_puts(&line, SLICE("\r\n"));
	outq_copy(&f->core->bufs, &out, line.p, line.n, BUF_SMALL);
	for (uint32_t i = 0; i < b->count; i++) {
		const struct slice piece = b->pieces[i].bytes;
		outq_put(&f->core->bufs, &out, b->pieces[i].buf,
			 (struct slice){ piece.p, piece.n - 2 }, BUF_SMALL);
	}
	outq_copy(&f->core->bufs, &out, "\r\nEND\r\n", 7, BUF_SMALL);
	const struct answer a = { .chain = &out, .kind = REPLY_HIT, .hits = 1 };
	fan_answer(f, &a);
	outq_clear(&f->core->bufs, &out);
	scratch_fini(&line);
}

/* Which piece is this? "VALUE KEY:17:NUMBER ..." */
static struct piece *big_piece_of(struct fan *f, struct slice key)
{
	const char *p = key.p + f->key.n + 1, *end = key.p + key.n;
	uint64_t i;
	if (is_by_size(f)) return big_of(f)->pieces;
	return key.n > f->key.n && mc_digits(p, end, big_of(f)->asked - 1, &i)
		   ? &big_of(f)->pieces[i]
		   : NULL;
}

static void big_on_piece(struct fan *f, const struct answer *a)
{
	struct big_value *b = big_of(f);
	struct mc_value v;
	struct piece *piece = NULL;
	if (class_of(a) == CLASS_HIT && mc_read_value(a->bytes, &v)) piece = big_piece_of(f, v.key);
	if (!piece && f->kept[CLASS_HIT].count > 0) { /* see is_short_number() */
		if (f->info->id == MC_TOUCH) say(f, REPLY_HIT, SLICE("TOUCHED\r\n"));
		else fan_answer_kept(f, CLASS_HIT);
	} else if (class_of(a) == CLASS_FAILED) {
		fan_answer(f, a);
	} else if (!piece || piece->buf) {
		fan_answer_empty(f, false); /* it was evicted */
	} else {
		piece->buf = buf_hold(&f->core->bufs, a->buf, v.body, &piece->bytes);
		if (is_by_size(f)) b->flags = v.flags;
		if (++b->answered == b->count) big_answer_whole(f);
		else if (b->asked < b->count) big_ask_piece(f);
	}
}

/* --- ... both */

static bool big_looks_first(const struct fan *f)
{
	const uint16_t op = mc_plain_op(f->info, f->head)->id;
	return op == MC_APPEND || op == MC_PREPEND;
}

/* L1L2SizeSplitRoute: true if it has sent the value whole. */
static bool by_size_writes_whole(struct fan *f, const struct slice words[WORDS])
{
	const struct ask ask = fan_question(f);
	const struct slice value = value_of(f);
	const bool is_ambiguous =
	    may_look_like_marker(words, value.n) && is_marker(value) && !is_short_number(value);
	if (!is_ambiguous && !is_for_other(f->by->spec, words, value.n)) {
		fan_ask(f, 0, FAN_AWAITED);
	} else if (!is_ambiguous && f->by->spec->options.by_size.writes_both) {
		fan_ask(f, 0, FAN_AWAITED);
		fan_ask(f, 1, FAN_IGNORED);
	} else if (f->is_unheard && !tree_is_up(f->by->to[1], &ask)) {
		big_put_whole(f);
	} else {
		return false;
	}
	return true;
}

/* L1L2SizeSplitRoute: a short value with FLAG_ELSEWHERE that cannot go to the other child. If it
 * looks like a marker, a read would return what the other child has, so it is refused. */
static void by_size_write_unsplit(struct fan *f)
{
	const struct slice value = value_of(f);
	if (!is_marker(value) || is_short_number(value)) {
		fan_ask(f, 0, FAN_AWAITED);
		return;
	}
	tree_say_error(f->parent, "with flag 32, this value would be read as a marker");
	fan_free(f);
}

static void big_write(struct fan *f, const struct slice words[WORDS])
{
	if (is_by_size(f) && by_size_writes_whole(f, words)) return;
	big_cut(f, words);
	/* The client may already send the next value: that must be the last. */
	if (f->is_unheard) big_put_index(f);
	if (!f->is_unheard || f->info->id == MC_SET) big_ask_first(f);
}

static void big_begin(struct fan *f)
{
	struct slice words[WORDS];
	struct scratch line = { 0 };
	mc_split_line(f->head, WORDS, words);
	if (f->info->id == MC_TOUCH) {
		scratch_printf(&line, "gat %.*s %.*s\r\n", (int)words[2].n, words[2].p,
			       (int)f->key.n, f->key.p);
		fan_send(f, 0, FAN_AWAITED, &mc_ops[MC_GAT], scratch_slice(&line),
			 (struct slice){ 0 }, NULL);
	} else if (big_looks_first(f) && !fan_has_plain_key(f)) {
		tree_say_error(f->parent, "this route does not know keys in base64");
		fan_free(f);
	} else if (big_looks_first(f)) {
		scratch_printf(&line, "get %.*s\r\n", (int)f->key.n, f->key.p);
		fan_send(f, 0, FAN_AWAITED, &mc_ops[MC_GET], scratch_slice(&line),
			 (struct slice){ 0 }, NULL);
	} else if (mc_group(f->info) == OP_UPDATE_LIKE && !can_split(f->info, f->key)) {
		by_size_write_unsplit(f);
	} else if (mc_group(f->info) == OP_UPDATE_LIKE) {
		big_write(f, words);
	} else {
		fan_ask(f, 0, FAN_AWAITED);
	}
	scratch_fini(&line);
}

static void big_on_answer(struct fan *f, const struct answer *a)
{
	struct answer whole = *a;
	struct buf *joined = answer_join(f->core, &whole);
	if (big_looks_first(f)) big_on_look(f, &whole);
	else if (mc_group(f->info) == OP_UPDATE_LIKE) big_on_stored(f, &whole);
	else if (big_of(f)->is_begun) big_on_piece(f, &whole);
	else big_on_index(f, &whole);
	if (joined) buf_unref(joined);
}

/* Reads have to look whether the value is in pieces. A meta command would be shown their names. */
static uint32_t choose_by_size(const struct tree_route *t, const struct ask *ask)
{
	const uint16_t op = mc_plain_op(ask->info, ask->head)->id;
	if (ask->info->id == MC_MG) return t->count;
	if (mc_group(ask->info) == OP_GET_LIKE && ask->info->id != MC_ME) return SEES_ITSELF;
	if (op == MC_TOUCH || op == MC_APPEND || op == MC_PREPEND) return SEES_ITSELF;
	return big_is_split(t->spec, ask) ? SEES_ITSELF : 0;
}

static void big_send_leg(const struct tree_route *t, struct request *req, uint32_t child,
			 const struct route *to)
{
	const uint32_t flag = t->spec->type == ROUTE_BY_SIZE ? FLAG_ELSEWHERE : FLAG_BIG;
	(void)child;
	first_read_send(t, req, to, (struct first_read_rule){ .value_flags = flag });
}

#define BIG_MEMBERS                                                                \
	.choose = choose_by_size, .is_up = tree_first_is_up,                       \
	.fan_state_bytes = sizeof(struct big_value), .begin = big_begin,           \
	.on_answer = big_on_answer, .fan_fini = big_fini, .key_use = KEY_USE_NONE, \
	.leg_child = first_read_leg_child, .send_leg = big_send_leg, .has_steps = true

const struct handle_type big_value_handle = { BIG_MEMBERS };

const struct handle_type by_size_handle = {
	BIG_MEMBERS,
	.asks_several = true,
	.reasons = { "l1, asked first", "l2, for large values" },
};
