/* lg_zipf.h - Zipf's distribution: rank r, from 0, has the weight 1 / (r + 1)^exponent.
 *
 * Threads:   a table does not change after lg_zipf_new().
 * Ownership: the caller frees the table with lg_zipf_free().
 * Errors:    lg_zipf_new() returns NULL when memory is out.
 */
#ifndef TESTS_BENCH_LG_ZIPF_H
#define TESTS_BENCH_LG_ZIPF_H

#include <stdint.h>

struct lg_zipf;

/* `count` is the number of ranks, at least 1. */
struct lg_zipf *lg_zipf_new(uint32_t count, double exponent);
void lg_zipf_free(struct lg_zipf *zipf);

/* Turns a uniform random number from [0, 1) into a rank. */
uint32_t lg_zipf_rank(const struct lg_zipf *zipf, double uniform);

#endif
