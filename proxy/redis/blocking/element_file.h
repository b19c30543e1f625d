/* element_file.h - saves popped elements in a file when the proxy exits, so that the next process
 * can push them back.
 *
 * These are elements that the proxy has popped for a blocking command such as BLPOP, but has
 * neither delivered to a client nor returned to their key (put_back.h).
 *
 * Each worker writes one JSON file into a folder beside the saved topology. The next process
 * removes the file before it pushes the elements. So even if that process crashes, no element is
 * put back twice.
 *
 * Elements of databases other than 0 go into a second file (format 7). Older releases would push
 * these elements into database 0, so that file has a suffix which they ignore.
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
	/* If not NULL, the proxy must first check that this server's current primary has run the
	 * pop (retry/write_check.h). A primary that was promoted in a failover may have missed the
	 * pop. Such a primary still has the elements, and pushing them back would duplicate
	 * them. */
	const char *server;
	struct write_origin origin;
	struct wait_question undo;
	uint16_t database; /* the number of the Redis database */
};

void element_list_add(json_t *list, const struct kept_elements *kept);
/* Call `fn` for each entry. `kept` is valid during the call. Returns how many entries could not be
 * parsed. */
size_t element_list_each(const json_t *list,
			 void (*fn)(void *ctx, const struct kept_elements *kept), void *ctx);

/* Saves `list` in a new file. `name` must be unique in the folder. Returns false if the elements
 * could not be saved. */
bool element_file_write(const char *folder, const char *name, json_t *list);
/* Reads and deletes one file of the folder. Returns a new reference to its list, or NULL if there
 * is no file. */
json_t *element_file_take(const char *folder);

#endif
