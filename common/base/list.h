/* list.h - linked lists: the BSD queue macros of libbsd.
 *
 * Threads:   none shared.
 * Ownership: a list does not own its members.
 * Errors:    none.
 */
#ifndef TWINRING_COMMON_BASE_LIST_H
#define TWINRING_COMMON_BASE_LIST_H

#include <sys/queue.h>

#endif
