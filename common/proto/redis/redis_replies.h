/* redis_replies.h - read a Redis server's errors, and its replies to INFO, SCAN and CLIENT LIST.
 *
 * The functions for INFO and CLIENT LIST accept a whole RESP reply, just its text, or a few of its
 * lines.
 *
 * Threads:   any; the functions are pure.
 * Ownership: results point into the bytes that were given.
 * Errors:    lines that are not understood are skipped. A missing value has p == NULL.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_REDIS_REPLIES_H
#define TWINRING_COMMON_PROTO_REDIS_REDIS_REPLIES_H

#include "common/proto/redis/resp_value.h"

/* --- errors -------------------------------------------------------------------------------- */

/* True if the reply says that the command is unknown or forbidden, so that asking again is
 * useless. */
bool redis_refuses_command(struct slice reply);
/* True if the server cannot answer any query now: it is loading its data, is running a script, is
 * cut off from its primary or cluster, has too many clients, or wants a login. Such a reply says
 * nothing about the command. */
bool redis_must_ask_again(struct slice reply);

/* --- INFO ---------------------------------------------------------------------------------- */

/* "name:value" */
struct info_line {
	struct slice name, value;
};

/* The text in a reply to INFO: a bulk string, or in RESP3 a verbatim string. */
struct slice redis_info_text(struct slice reply);
/* The lines between "# Title" and the next title. */
struct slice redis_info_section(struct slice info, const char *title);
/* Take the next "name:value" line from *rest. False: there is none. */
bool redis_info_next(struct slice *rest, struct info_line *out);
/* The value of the first line with this name. */
struct slice redis_info_field(struct slice info, struct slice name);
/* The number in the line `name`. 0: there is no such line, or it has no unsigned number. */
uint64_t redis_info_number(struct slice info, const char *name);
/* True if the line `name` has exactly this value. */
bool redis_info_is(struct slice info, const char *name, const char *value);
/* Copy the value as a C string, cut to `size` - 1 bytes. False: there is no such line. */
bool redis_info_copy(struct slice info, const char *name, char *out, size_t size);
/* True if the server has written or loaded a snapshot. Before Redis 7.0, this detects only
 * snapshots that were written by a background save. */
bool redis_info_shows_snapshot(struct slice info);
/* The number after `name` in a value such as "calls=3,usec=17". 0: there is none. */
uint64_t redis_info_part(struct slice value, const char *name);

/* "db0:keys=12,expires=1,avg_ttl=5000" */
struct info_database {
	uint64_t number, keys, expires, avg_ttl_ms;
};

/* False: the line is about something else. */
bool redis_info_database(const struct info_line *line, struct info_database *out);
/* Take the next line about a database from *rest. Returns false if there is none. */
bool redis_info_next_database(struct slice *rest, struct info_database *out);

/* "slave0:ip=10.0.2.1,port=6379,state=online,offset=14,lag=0" */
struct info_replica {
	struct slice ip;
	uint64_t port, offset;
	uint64_t lag_s; /* since its last acknowledgement */
	bool has_lag;
	bool is_online;
};

/* False: the line is about something else. */
bool redis_info_replica(const struct info_line *line, struct info_replica *out);

/* --- SCAN, HSCAN, SSCAN and ZSCAN ---------------------------------------------------------- */

struct scan_page {
	uint64_t cursor; /* 0: this is the last page */
	struct resp_cursor elements;
};

/* `reply` must be complete and valid. False: it is not a reply to such a command, and *out is an
 * empty last page. */
bool redis_scan_read(struct slice reply, struct scan_page *out);

/* --- CLIENT LIST and CLIENT INFO ----------------------------------------------------------- */

struct listed_client {
	uint64_t id;
	struct slice line; /* for client_list_field() */
};

/* Take the next line that has an id from *rest. False: there is none. */
bool client_list_next(struct slice *rest, struct listed_client *out);
/* The value of "name=value" in a client's line. */
struct slice client_list_field(struct slice line, const char *name);

#endif
