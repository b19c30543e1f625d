/* element_file.h - elements that an exiting proxy could not put back, kept for the next process.
 *
 * Each worker writes one file of JSON into a folder beside the saved topology. The next process
 * removes the file before it sends anything, so no element is put back twice.
 *
 * Elements of other databases than 0 go into a second file, of format 7. Older proxies would put
 * them into database 0, so its name has a suffix that they ignore.
 *
 * Threads:   any; the calls block until the disk is done.
 * Ownership: lists are JSON arrays, which only this module reads.
 * Errors:    are logged. A file that cannot be read gets the suffix ".damaged".
 */
#ifndef TWINRING_PROXY_REDIS_BLOCKING_ELEMENT_FILE_H
#define TWINRING_PROXY_REDIS_BLOCKING_ELEMENT_FILE_H

#include <jansson.h>

#include "proxy/redis/blocking/wait_command.h"
#include "proxy/retry/write_check.h"

/* The undoing of one pop. */
struct kept_elements {
	const char *pool;
	/* The server that must first prove that it has the pop (write_check.h); NULL: that is
	 * known. */
	const char *server;
	struct write_origin origin;
	struct wait_question undo;
	uint16_t database; /* lane_choice.database */
};

void element_list_add(json_t *list, const struct kept_elements *kept);
/* `kept` is valid during the call. Returns how many entries of the list were not understood. */
size_t element_list_each(const json_t *list,
			 void (*fn)(void *ctx, const struct kept_elements *kept), void *ctx);

/* `name` is one that no other file has. False: the elements are not on the disk. */
bool element_file_write(const char *folder, const char *name, json_t *list);
/* Removes one file, and returns its list: a new reference. NULL: there is none. */
json_t *element_file_take(const char *folder);

#endif
