/* figure.h - read the members of JSON reports that other programs have written, and format numbers
 * for display.
 *
 * Threads:   any; the functions are pure.
 * Ownership: texts are borrowed from the report, or are in the arena or the returned struct.
 * Errors:    a member that is missing, or of another type, counts as 0 or as "".
 */
#ifndef TWINRING_COMMON_MODEL_USAGE_FIGURE_H
#define TWINRING_COMMON_MODEL_USAGE_FIGURE_H

#include "common/base/arena.h"

/* The number `key` of `object`, clamped to 0..10^15, so that sums of such numbers fit into an
 * integer. */
double figure_of(const json_t *object, const char *key);
const char *figure_text_of(const json_t *object, const char *key);

struct figure_words {
	char text[32];
};

/* "0.25 ms", "267 ms" */
struct figure_words figure_ms(double us);
/* "512 B", "900 kB", "1.2 MB" */
struct figure_words figure_bytes(double bytes);
/* "0.4", "1200" */
struct figure_words figure_rate(double per_second);

/* Add the text `name` to the list "hosts" of `entry`, unless the list already has it. An empty name
 * adds nothing. */
void figure_add_host(json_t *entry, const char *name);
/* "web1, web2 and 3 more" */
const char *figure_names(struct arena *a, struct texts names);
/* ", on web1, web2 and 3 more"; "" without hosts. */
const char *figure_on_hosts(struct arena *a, struct texts hosts);
/* "77,000 keys" */
const char *figure_count(struct arena *a, int64_t n, const char *one, const char *many);

#endif
