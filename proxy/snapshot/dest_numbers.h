/* dest_numbers.h - allocates ranges of destination numbers for a new snapshot (version of the
 * configuration).
 *
 * A destination is a server or replica to which workers send requests. Its number is its index in
 * each worker's array of destinations. Each pool has one range of numbers. A pool that is unchanged
 * keeps its range, because the numbers are stored in its routes. New and changed pools fill the
 * gaps between those ranges, so that the numbers stay small.
 *
 * Threads:   main.
 * Ownership: a zeroed struct has all numbers free; dest_numbers_fini() frees it.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SNAPSHOT_DEST_NUMBERS_H
#define TWINRING_PROXY_SNAPSHOT_DEST_NUMBERS_H

#include <stdint.h>

struct dest_range {
	uint32_t base, count;
};

struct dest_numbers {
	struct dest_range *gaps;
	uint32_t gap_count;
	uint32_t end; /* all numbers from here on are free */
};

/* Initializes `n` with the ranges in `used` already taken. Takes ownership of that array, which
 * must come from malloc(). */
void dest_numbers_init(struct dest_numbers *n, struct dest_range *used, uint32_t count);
/* Reserve `count` consecutive free numbers, and return the first. */
uint32_t dest_numbers_take(struct dest_numbers *n, uint32_t count);
void dest_numbers_fini(struct dest_numbers *n);

#endif
