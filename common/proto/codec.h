/* codec.h - what a protocol must offer: bytes to requests, requests to bytes, and the same for
 * replies.
 *
 * A request travels like this. parse_request() finds one whole request in what a client has sent,
 * and fills a `struct command`: which operation, which keys, and the bytes for the server (`head`
 * + `body`). It checks all that the server would check, so that a server never reads a client's
 * bytes as something else. If the keys live on several servers, encode_part() writes one request
 * for each server, and merge() puts the replies together. parse_reply() finds one whole reply in
 * what a server has sent, and checks that it fits its request.
 *
 * The proxy calls a codec through one vtable for each protocol; the agent uses the same functions.
 *
 * Threads:   any: a codec does no I/O, reads no clock, and has no global state.
 * Ownership: every slice in a command points into the input, into static memory or into the
 *            parser, and is good until the next parse_request() with the same parser.
 * Errors:    enum parse_result; for a client, the whole reply in command.error.
 */
#ifndef TWINRING_COMMON_PROTO_CODEC_H
#define TWINRING_COMMON_PROTO_CODEC_H

#include <stdlib.h>

#include "common/base/err.h"
#include "common/base/memory.h"
#include "common/base/scratch.h"
#include "common/base/slice.h"
#include "common/model/dialect.h"
#include "common/model/pool/topology.h"

enum op_access { OP_READ, OP_WRITE, OP_ADMIN };

enum op_route {
	OP_LOCAL,   /* the proxy answers itself                                        */
	OP_KEY,	    /* goes whole to the server of its first key (or any, if keyless)  */
	OP_SAME,    /* several keys: whole, if all live on one server; else refused    */
	OP_SPLIT,   /* several keys: one part per server, replies merged               */
	OP_ALL,	    /* to every server of the pool, replies merged                     */
	OP_REFUSED, /* known, but not supported: answered with command.error           */
};

enum op_merge {
	MERGE_NONE,
	MERGE_VALUES, /* memcached: VALUE blocks in the client's key order, one END */
	MERGE_ARRAY,  /* Redis: one array element per key, in the client's order    */
	MERGE_SUM,    /* integers added up                                          */
	MERGE_OK,     /* OK if all said OK, else the first error                    */
	MERGE_STATS,  /* memcached: each statistic for all servers together         */
	MERGE_SCRIPT, /* Redis: a script without keys that all servers have run      */
};

/* For cas tokens that show which server process made them: its tag is in their upper 16 bits. */
enum op_tags {
	OP_TAGS_SENT = 1,  /* the head carries one, 20 digits wide                 */
	OP_TAGS_REPLY = 2, /* the reply carries some, which the client is to see   */
	OP_TAGS_TELL = 4,  /* the reply stays as it is; the tag is told besides it */
};

/* One operation of a protocol: the public head of each row in a codec's table. */
struct op_info {
	const char *name; /* lower case; label of its metrics          */
	uint16_t id;	  /* its row, 0 <= id < codec.op_count         */
	uint8_t access;	  /* enum op_access                            */
	uint8_t route;	  /* enum op_route                             */
	uint8_t merge;	  /* enum op_merge                             */
	uint8_t shape;	  /* codec's own: which replies are legal      */
	uint8_t local;	  /* codec's own: which local answer           */
	bool keep_sent;	  /* parse_reply() and merge() need what was sent */
	uint8_t tags;	  /* enum op_tags; only with keep_sent            */
	bool scripts;	  /* Redis: it may bring or name Lua scripts      */
	bool has_cursor;  /* Redis: HSCAN, SSCAN, ZSCAN, PHSCAN           */
	bool slow;	  /* memcached: servers may need long for it: see LANE_SLOW */
	bool partial;	  /* MERGE_VALUES: when a part fails, its error comes behind the
			   * values of the others, in place of END        */
};

/* Kinds of requests, for routes. */
enum op_group { OP_GET_LIKE, OP_UPDATE_LIKE, OP_DELETE_LIKE, OP_ARITHMETIC_LIKE, OP_NO_GROUP };

enum command_flag {
	CMD_NOREPLY = 1, /* the client wants no answer; the server is asked for one all the same */
	CMD_CLOSE = 2,	 /* close the client after everything before this is answered            */
	CMD_QUIET = 4,	 /* the client wants only the less likely answer: see client_is_quiet()  */
	CMD_ECHOES = 8,	 /* with `makes_misses`: a miss has to repeat flags of this `mg`         */
	CMD_EMPTY = 16,	 /* PARSE_ERROR: Redis' "*0", which is no request and gets no answer     */
	CMD_VIVIFIES = 32, /* an `mg` with the flag N, which makes a placeholder on a miss */
};

struct command {
	const struct op_info *info;
	uint32_t flags;		  /* enum command_flag                                        */
	size_t consumed;	  /* bytes of input that this request took                    */
	struct slice key;	  /* what it is routed by: the first key; empty if keyless    */
	struct slice head;	  /* canonical bytes for the server ...                       */
	struct slice body;	  /* ... and then these: part of the input, static, or empty   */
	const struct slice *argv; /* arguments; argv[0] is the verb (Redis), keys follow at */
	uint32_t argc;
	uint32_t first_key; /* argv[first_key + i * key_step], 0 <= i < key_count       */
	uint32_t key_step;
	uint32_t key_count;
	struct slice error; /* PARSE_ERROR, PARSE_FATAL, OP_REFUSED: the whole reply, with CRLF */
};

static inline struct slice command_key(const struct command *c, uint32_t i)
{
	return c->argv[c->first_key + i * c->key_step];
}

enum parse_result {
	PARSE_OK,     /* one whole request or reply                                          */
	PARSE_NEED,   /* incomplete: call again with the same bytes and more behind them     */
	PARSE_ERROR,  /* refused, in sync: answer `error`, skip `consumed` bytes, go on      */
	PARSE_FATAL,  /* refused, not in sync: answer `error` (may be empty), flush, close   */
	PARSE_SKIP,   /* refused, in sync after `consumed` + `skip` bytes, of which not all
		       * may be here yet: answer `error`, drop that many, go on. With a `head`
		       * there is a request to be sent all the same, whose reply nobody gets  */
	PARSE_UNSURE, /* the proxy has to ask the pool's servers first: whether they know this
		       * command, or which keys it has. Only argv and argc are set (Redis). Then
		       * parse the request again, with an empty parse_resume */
	PARSE_BINARY, /* the client speaks memcached's binary protocol: codec_mc_binary.h. It has
		       * to be the last: the proxy asks for this and PARSE_UNSURE in one test */
};

/* How far an incomplete request or reply was read, so that more bytes cost only themselves.
 * All zero at the start of each. Contents are the codec's own, but for `need`. */
struct parse_resume {
	size_t need;   /* at least this many bytes in all, from its first; 0: not known */
	size_t at;     /* everything before this offset has been read                  */
	uint64_t left; /* items still to come                                          */
};

/* Where the values end in the reply to a read of several keys. parse_reply() fills it in while it
 * reads the reply; merge() cuts the values out by it, and fills it in itself where that was not
 * done. Who sends the request owns it; all is zero at first, but `at` and `count`. */
struct value_ends {
	uint32_t *at;	/* [count]: offset behind the value of each key, in their order; 0: none */
	uint32_t count; /* keys that were asked for                                 */
	uint32_t told;	/* how many of them the codec has passed; or ENDS_UNCLEAR   */
	bool known;	/* `at` is right for the reply as it is                     */
};

enum { ENDS_UNCLEAR = INT32_MAX /* the reply holds more than one plain value for each key */ };

enum { REPLY_DEPTH_MAX = 32 }; /* levels that are told apart; deeper ones are counted as one */
struct reply_resume {
	struct parse_resume base;
	uint32_t depth;
	bool has_empty; /* for reply.has_empty */
	size_t seen;	/* an unfinished line was searched for its end up to this offset */
	uint64_t left[REPLY_DEPTH_MAX];
	struct value_ends *ends; /* NULL: nobody needs them */
};

/* Ready for the next reply: all that a codec relies on being zero. */
static inline void reply_resume_reset(struct reply_resume *r)
{
	r->base = (struct parse_resume){ 0 };
	r->depth = 0;
	r->has_empty = false;
	r->seen = 0;
	r->ends = NULL;
	r->left[0] = r->left[1] = 0;
}

/* What the pool allows; borrowed by the parser. */
struct codec_limits {
	uint32_t value_max_bytes;   /* one value or bulk argument */
	uint32_t request_max_bytes; /* one whole request          */
	uint32_t args_max;	    /* arguments or keys          */
	bool allow_flush;
	bool allows_script_flush, hides_options; /* see struct dialect */
	bool no_scripts; /* Redis: nothing that clients have written runs on servers */
	bool keyless_scripts;
	bool broadcast_scripts; /* counts only without keyless_scripts */
	bool allow_config;
	bool one_server;       /* what only a server can answer has one answer */
	bool reads_one_server; /* the same for reads of modules: no key has moved yet */
	bool has_databases;    /* Redis: `distribution: single` */
	bool cas_tags;
	bool makes_misses;     /* a read that fails may be answered with a miss                   */
	bool meta_commands;    /* memcached's: a server that does not know them would run bodies */
	bool meta_unsure;      /* ... and whether they are allowed is not known yet: PARSE_UNSURE */
	enum wording refusals; /* these two: see struct dialect */
	const char *version_suffix;
	uint64_t pool;	     /* a digest of its name, for what is learnt from its servers       */
	struct slice prefix; /* Redis: of the client's keys on the servers: resp_prefix.h */
};

/* A verb as a client wrote it, and what the codec's table has for it. */
struct parser_verb {
	uint64_t word; /* its bytes, zero-filled */
	uint32_t n;    /* how many; 0: no verb yet */
	const void *row;
};

enum {
	PARSER_VERB_BITS = 3,
	PARSER_ARGV_KEEP = 4096, /* entries that are kept between requests */
};

/* Working memory of a parser: one per worker, shared by its clients. Zero it to start. */
struct parser {
	struct slice *argv; /* grown as needed */
	uint32_t argv_cap;
	struct scratch tmp;	 /* rewritten heads, error texts */
	struct scratch prefixed; /* Redis: a request whose keys have got their prefix */
	/* Redis: commands that only servers know: resp_learnt.h. Borrowed; NULL: they are refused.
	 */
	struct learnt_commands *learnt;
	/* Of late: clients use the same few verbs over and over. Each has one place. */
	struct parser_verb verbs[1 << PARSER_VERB_BITS];
};

/* For parser_argv(), when there is no room. */
static inline struct slice *parser_grow_argv(struct parser *p, uint32_t n)
{
	uint32_t cap = p->argv_cap ? p->argv_cap : 16;
	while (cap < n) cap *= 2;
	struct slice *argv = xrealloc(p->argv, (size_t)cap * sizeof(*argv));
	p->argv = argv;
	p->argv_cap = cap;
	return argv;
}

/* argv with room for n entries; contents are kept. Aborts when out of memory (n is bounded). */
static inline struct slice *parser_argv(struct parser *p, uint32_t n)
{
	return n <= p->argv_cap ? p->argv : parser_grow_argv(p, n);
}

/* Between requests: keep no memory that only a very large one needed. */
static inline void parser_trim(struct parser *p)
{
	scratch_trim(&p->tmp, 65536);
	scratch_trim(&p->prefixed, 65536);
	if (p->argv_cap <= PARSER_ARGV_KEEP) return;
	free(p->argv);
	p->argv = NULL;
	p->argv_cap = 0;
}

static inline void parser_fini(struct parser *p)
{
	free(p->argv);
	scratch_fini(&p->tmp);
	scratch_fini(&p->prefixed);
	*p = (struct parser){ 0 };
}

enum reply_kind {
	REPLY_HIT,   /* success; for a read: something was found        */
	REPLY_MISS,  /* success; nothing was found or nothing was done  */
	REPLY_ERROR, /* the server answered with an error               */
};

struct reply {
	size_t n; /* bytes, from the first that was given        */
	enum reply_kind kind;
	uint32_t hits;	/* values found; a multi-key read has several  */
	bool unhealthy; /* an error that says the server is unfit: LOADING, NOAUTH ... */
	bool has_empty; /* memcached: it has a value of 0 bytes */
	bool close;	/* a good reply, after which the server closes */
};

/* One part of a multi-key request, as merge() sees it. */
struct merge_part {
	struct slice reply;	/* whole, as parse_reply() found it; empty when err is set */
	struct slice sent;	/* the part's head, when op_info.keep_sent                 */
	enum err err;		/* the part failed in the proxy                            */
	const char *server;	/* ring name, for messages; may be NULL                    */
	struct value_ends ends; /* of `reply`                                          */
	uint32_t cursor[2];	/* merge()'s own; zero                                 */
};

/* Where merge() puts the bytes it makes; by merge_put() only. */
struct merge_sink {
	/* Append bytes; `part` is the part whose reply they lie in, or -1 for others, which are
	 * good only during the call. */
	void (*emit)(struct merge_sink *s, int part, struct slice bytes);
	char *at;	  /* where the next bytes may be written, as if by emit() ... */
	size_t room;	  /* ... if there are less than this                          */
	size_t short_max; /* more than so many in one piece are emit()'s to judge      */
};

static inline void merge_put(struct merge_sink *s, int part, struct slice bytes)
{
	if (bytes.n >= s->room || bytes.n > s->short_max) {
		s->emit(s, part, bytes);
		return;
	}
	s->at = mempcpy(s->at, bytes.p, bytes.n);
	s->room -= bytes.n;
}

struct codec {
	enum protocol protocol;
	const char *name;
	uint32_t op_count;
	const struct op_info *(*op)(uint32_t id);

	/* Find one request at the start of data[0..n). PARSE_OK fills cmd wholly; PARSE_NEED fills
	 * *resume; the others fill cmd->consumed and cmd->error. Never reads past n. */
	enum parse_result (*parse_request)(struct parser *p, const struct codec_limits *limits,
					   const char *data, size_t n, struct parse_resume *resume,
					   struct command *cmd, size_t *skip_out);

	/* The request for one server: keys index[0..count) of cmd, in that order. */
	void (*encode_part)(const struct command *cmd, const uint32_t *index, uint32_t count,
			    struct scratch *out);

	/* Find one reply to a request of kind `info` at the start of data[0..n). `sent` is what
	 * the server was sent (its head), when info->keep_sent. PARSE_FATAL: not a legal reply,
	 * the connection cannot be trusted any more. */
	enum parse_result (*parse_reply)(const struct op_info *info, struct slice sent,
					 const char *data, size_t n, struct reply_resume *resume,
					 struct reply *reply_out);

	/* Put the reply to a split request together. part_of_key[i] is the part that key i went
	 * to, key_count 0 with OP_ALL. Returns what kind of reply it made. */
	enum reply_kind (*merge)(const struct op_info *info, const uint16_t *part_of_key,
				 uint32_t key_count, struct merge_part *parts, uint32_t part_count,
				 enum on_server_error on_error, struct merge_sink *sink);

	/* The reply that tells a client that its request failed: "-UNAVAILABLE Connection refused".
	 * With ON_ERROR_MISS a read gets a miss instead. `server` may be NULL. */
	void (*encode_failure)(const struct op_info *info, enum err e, const char *server,
			       enum on_server_error on_error, uint32_t key_count,
			       struct scratch *out);

	/* The n-th request of the handshake of a fresh server connection, or NULL after the last:
	 * Redis AUTH, SELECT, HELLO 3. Fills *out with its bytes. A REPLY_ERROR to it means that
	 * the connection is of no use. `name`: how the connection is called in the server's
	 * lists; NULL: it has no name. */
	const struct op_info *(*handshake)(const struct pool_spec *pool, const char *name,
					   uint8_t resp, uint32_t n, struct scratch *out);

	/* A number for the server process behind a connection, made from the reply to the last
	 * request of the handshake: the same for all who ask, and 0 when it cannot be told. NULL:
	 * the protocol has no cas tokens, and the two functions below are NULL, too. */
	uint16_t (*tag)(struct slice reply, struct slice server);
	/* XOR the server's tag into the cas token of a request. Applying it twice restores the
	 * original; a token of another server never matches. */
	void (*tag_sent)(char *head, size_t n, uint16_t tag);
	/* Append the reply to `out`, with the tag XORed into each of its cas tokens. */
	void (*tag_reply)(const struct op_info *info, struct slice reply, uint16_t tag,
			  struct scratch *out);

	enum op_group (*group)(const struct op_info *info);
	/* Append the reply to the request `head` that nothing was found, or nothing was done.
	 * False: there is no such reply, only an error. */
	bool (*put_empty)(const struct op_info *info, struct slice head, uint32_t key_count,
			  struct scratch *out);
	/* Is this error the server's fault, so that another one may do better? */
	bool (*is_servers_fault)(struct slice error);

	/* A request that any healthy server answers with REPLY_HIT and that changes nothing. */
	const struct op_info *(*probe)(struct scratch *out);
	/* Does a server that answers the probe like this know codec_limits.meta_commands? NULL: the
	 * protocol has none. */
	bool (*knows_meta)(struct slice probe_reply);
};

#endif
