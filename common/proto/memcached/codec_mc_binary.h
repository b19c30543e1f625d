/* codec_mc_binary.h - memcached's binary protocol, as clients speak it. Servers never see it.
 *
 * mc_binary_parse() turns a request into one of the text protocol, which the proxy routes like any
 * other. mc_binary_reply() turns the text that answers it into binary replies.
 *
 * The model is memcached 1.6.18: the same status codes, texts and errors that close the connection.
 * New tokens of writes, comparing them, and counters that are made when they are missing need
 * servers that know meta commands. Older ones get the classic commands.
 *
 * Threads:   any; all is pure.
 * Ownership: slices point into the input or into the parser, as those of codec.h.
 * Errors:    enum parse_result; command.error is a whole binary reply.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_BINARY_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_BINARY_H

#include "common/proto/memcached/codec_mc.h"

/* Every request begins with this byte, and no line of text does. */
static inline bool mc_binary_begins(char first)
{
	return (unsigned char)first == 0x80;
}

struct mc_binary {
	struct command cmd; /* of the text protocol, but for its body ... */
	struct slice value; /* ... which is this, and CRLF                */
	bool has_value;
	struct slice asked; /* for mc_binary_reply(): keep a copy until the answer comes */
	size_t need;	    /* PARSE_NEED: at least this many bytes in all */
	size_t skip;	    /* PARSE_SKIP: as of parse_request()           */
};

/* Find one request at the start of data[0..n). Quiet gets that lie behind each other, and the
 * request that ends them, are one request with several keys. */
enum parse_result mc_binary_parse(struct parser *p, const struct codec_limits *limits,
				  const char *data, size_t n, struct mc_binary *out);

/* Write the binary replies to what was `asked`; `reply` is the answer, whole, in the words of the
 * text protocol. Values are part 0 of the sink. A quiet request gets nothing if all went well, and
 * a quiet get nothing but a value: clients take any other reply for the end of their batch. */
void mc_binary_reply(struct slice asked, struct slice reply, struct merge_sink *sink);

/* Is this a request about SASL, as far as it is here? */
bool mc_binary_is_sasl(const char *data, size_t n);
/* May a client send this before it has logged in? It is no SASL. */
bool mc_binary_is_free(const char *data, size_t n);
/* Find one request of a client that has to log in first: as mc_parse_login(), but by SASL, whose
 * one mechanism is PLAIN. The replies lie in the parser. */
enum parse_result mc_binary_parse_login(struct parser *p, const char *data, size_t n,
					struct mc_login *out);

/* The codec of a client that speaks binary, or has to log in first. Its parse_request() says
 * PARSE_BINARY to everything, and nothing else of it may be called. */
extern const struct codec codec_mc_binary;

#endif
