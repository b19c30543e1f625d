/* codec_mc_meta.h - memcached's meta commands, and the tagging of cas tokens.
 *
 * In a pool with `cas_tags`, the proxy XORs a tag into each cas token. The tag is a hash that
 * identifies the server process. The proxy applies the tag to the tokens in replies, and removes it
 * from the tokens in requests by a second XOR. Suppose that a client got its token from one server,
 * and its next request goes to another server. The second XOR then uses a different tag, so the
 * token does not match there.
 *
 * Threads, ownership, errors: as codec.h.
 */
#ifndef TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_META_H
#define TWINRING_COMMON_PROTO_MEMCACHED_CODEC_MC_META_H

#include "common/proto/memcached/codec_mc_types.h"

uint16_t mc_tag(struct slice reply, struct slice server);
void mc_tag_sent(char *head, size_t n, uint16_t tag);
void mc_tag_reply(const struct op_info *info, struct slice reply, uint16_t tag,
		  struct scratch *out);

enum parse_result mc_parse_meta(struct mc_request *r);
enum parse_result mc_parse_meta_set(struct mc_request *r);
enum parse_result mc_parse_noop(struct mc_request *r);

/* --- lines of memcached's meta commands, and what their replies say ------------------------ */

/* mg KEY flags*            EN | HD flags* | VA SIZE flags* + value
 * 	ms KEY SIZE flags*       HD | NS | EX | NF, flags*
 * 	md KEY flags*            HD | EX | NF, flags*
 * 	ma KEY flags*            HD | VA | NS | EX | NF, flags*
 *
 * A flag is one letter, directly followed by its argument, which memcached calls a token. The
 * functions are pure, and their slices point into the line. */

enum { MC_META_FLAGS_MAX = 24, MC_OPAQUE_MAX = 31 /* bytes behind the O */ };

/* The flags of a line, in its order. */
struct mc_flags {
	struct slice v[MC_META_FLAGS_MAX]; /* letter and token */
	uint32_t n;
};

/* Returns false if there are more than MC_META_FLAGS_MAX flags. */
bool mc_flags_split(struct slice text, struct mc_flags *out);
/* Find the flag with this letter, store its token (which may be empty) in *room, and return `room`.
 * Returns NULL if there is no such flag. */
const struct slice *mc_flags_find(const struct mc_flags *f, char letter, struct slice *room);
static inline bool mc_flags_has(const struct mc_flags *f, char letter)
{
	struct slice token;
	return mc_flags_find(f, letter, &token) != NULL;
}

/* Cut the next word off *rest. Empty: there is none. */
struct slice mc_next_word(struct slice *rest);
/* Append the key that `text` encodes. False: it is not base64. */
bool mc_base64(struct slice text, struct scratch *out);
/* Append `key` in base64, as needed for a command with the flag `b`. */
void mc_put_base64(struct slice key, struct scratch *out);

/* A parsed reply to a meta command. A single letter in a field's comment is the flag that the field
 * comes from. */
struct mc_item {
	char code[2];	    /* VA, HD, EN, NS, NF, EX; zero: an error              */
	struct slice value; /* VA: with the CRLF after it */
	struct slice flags; /* the text after code and size */
	uint64_t size;	    /* s; or else the length of the value */
	uint64_t cas;	    /* c                                                   */
	uint32_t client;    /* f: the client's flags */
	int64_t ttl;	    /* t: seconds left; -1: for ever                       */
	bool won, leased;   /* W: we have won the right to fill the item; Z: another client has */
	bool stale;	    /* X                                                   */
};

void mc_item_parse(struct slice reply, struct mc_item *out);
static inline bool mc_item_is(const struct mc_item *i, const char *code)
{
	return memcmp(i->code, code, 2) == 0;
}
/* On a miss, an `mg` with the flag N creates an empty item as a placeholder. Returns true for such
 * an item. We treat a placeholder as a miss, although classic commands such as `get` return it as
 * an empty value. An item that is marked stale is not a placeholder. */
static inline bool mc_item_is_placeholder(const struct mc_item *i)
{
	return (i->won || i->leased) && !i->stale && i->size == 0;
}
static inline bool mc_item_is_hit(const struct mc_item *i)
{
	return (mc_item_is(i, "VA") || mc_item_is(i, "HD")) && !mc_item_is_placeholder(i);
}

#endif
