/* element_file.h - saves popped elements that an exiting proxy could not put back (put_back.h), for
 * the next process.
 *
 * Each worker writes one JSON file into a folder beside the saved topology. The next process
 * removes the file before it sends anything, so no element is put back twice.
 *
 * Elements of databases other than 0 go into a second file, of format 7. Older proxies would put
 * them into database 0, so that file's name has a suffix that they ignore.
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

/* What is needed to undo one pop. */
struct kept_elements {
	const char *pool;
	/* The server that must first prove that it has run the pop (retry/write_check.h). NULL if
	 * no proof is needed. */
	const char *server;
	struct write_origin origin;
	struct wait_question undo;
	uint16_t database; /* lane_choice.database */
};

void element_list_add(json_t *list, const struct kept_elements *kept);
/* Call `fn` for each entry. `kept` is valid during the call. Returns how many entries could not be
 * parsed. */
size_t element_list_each(const json_t *list,
			 void (*fn)(void *ctx, const struct kept_elements *kept), void *ctx);

/* `name` must be unique in the folder. Returns false if the elements could not be saved. */
bool element_file_write(const char *folder, const char *name, json_t *list);
/* Removes one file, and returns its list: a new reference. NULL: there is none. */
json_t *element_file_take(const char *folder);

#endif
