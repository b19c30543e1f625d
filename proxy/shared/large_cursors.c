#include "proxy/shared/large_cursors.h"

#include <pthread.h>

#include "common/base/clock.h"

/* The table is set-associative: the low bits of a ticket choose a set, and the cursor can be in any
 * entry of that set. */
enum { SET_ENTRIES = 16, SETS = LARGE_CURSORS_MAX / SET_ENTRIES };

struct kept_cursor {
	struct large_cursor cursor;
	uint64_t ticket;
	uint64_t rank; /* the entry with the lowest rank in a set is replaced first; 0: free */
};

/* A rank is the value of call_count at the entry's last use. Until a client has sent the ticket
 * back, the rank also has this bit, so that all entries without the bit are replaced first. */
static const uint64_t RANK_AWAITED = UINT64_C(1) << 63;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct kept_cursor sets[SETS][SET_ENTRIES];
static uint64_t call_count;

uint64_t large_cursor_keep(struct large_cursor cursor)
{
	uint64_t ticket = 0;
	random_bytes(&ticket, sizeof(ticket));
	ticket &= (UINT64_C(1) << LARGE_CURSOR_TICKET_BITS) - 1;
	struct kept_cursor *set = sets[ticket % SETS];
	struct kept_cursor *lowest = set;
	pthread_mutex_lock(&lock);
	for (struct kept_cursor *kept = set; kept < set + SET_ENTRIES; kept++)
		if (kept->rank < lowest->rank) lowest = kept;
	*lowest = (struct kept_cursor){ cursor, ticket, ++call_count | RANK_AWAITED };
	pthread_mutex_unlock(&lock);
	return ticket;
}

bool large_cursor_find(uint64_t ticket, struct large_cursor *out)
{
	struct kept_cursor *set = sets[ticket % SETS];
	bool is_found = false;
	pthread_mutex_lock(&lock);
	for (struct kept_cursor *kept = set; kept < set + SET_ENTRIES && !is_found; kept++) {
		if (kept->rank == 0 || kept->ticket != ticket) continue;
		kept->rank = ++call_count;
		*out = kept->cursor;
		is_found = true;
	}
	pthread_mutex_unlock(&lock);
	return is_found;
}
