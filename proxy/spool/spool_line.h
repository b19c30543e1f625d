/* spool_line.h - one kept delete as a line of a file, in mcrouter's two formats.
 *
 *	["AS1.0",TIME,"C",["HOST",PORT,"delete KEY\r\n"]]
 *	["AS2.0",TIME,"C",{"h":"[HOST]:PORT","p":"POOL","k":"KEY"}]
 *
 * A key that a format cannot hold is written as AS2.0, with hexadecimal digits in "x".
 *
 * Threads:   any; the functions are pure.
 * Ownership: nothing is kept.
 * Errors:    a line that is no delete is not read.
 */
#ifndef TWINRING_PROXY_SPOOL_SPOOL_LINE_H
#define TWINRING_PROXY_SPOOL_SPOOL_LINE_H

#include "common/model/config.h"
#include "common/proto/memcached/codec_mc.h"

/* Files of pending deletes hold this struct as it is, so it has no pointers. */
struct kept_delete {
	uint64_t time_s; /* wall clock; never 0 */
	uint16_t port;	 /* 0: `host` is a path */
	uint16_t key_bytes;
	char key[MC_KEY_MAX];
	char host[NAME_BYTES_MAX + 1];
	char pool[NAME_BYTES_MAX + 1]; /* "": not known */
};

/* As of now. `key` has MC_KEY_MAX bytes at most. */
void kept_delete_init(struct kept_delete *d, const char *pool, const struct server_spec *server,
		      struct slice key);
/* Is it for this server? An IPv6 address may be spelt in two ways. */
bool kept_delete_is_for(const struct kept_delete *d, const struct server_spec *server);
/* Can the key stand in a `delete` command? Else it needs base64. */
bool key_is_plain(struct slice key);

/* Append the line, with its newline. */
void spool_line_write(const struct kept_delete *d, enum spool_format format, struct scratch *out);
bool spool_line_read(struct slice line, struct kept_delete *out);

#endif
