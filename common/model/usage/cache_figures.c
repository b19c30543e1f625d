#include "common/model/usage/cache_figures.h"

#include "common/model/usage/figure.h"

void cache_figures_add(json_t *pool, const json_t *figures)
{
	static const char *const summed[] = { "hits_per_s", "misses_per_s", "saved_bytes_per_s",
					      "keys",	    "bytes",	    "limit_bytes" };
	if (!json_is_object(figures)) return;
	const json_t *before = json_object_get(pool, "local_cache");
	json_t *sum = json_object();
	for (size_t i = 0; i < sizeof(summed) / sizeof(summed[0]); i++) {
		const double n = figure_of(before, summed[i]) + figure_of(figures, summed[i]);
		json_object_set_new(sum, summed[i], json_integer((json_int_t)n));
	}
	const double hits = figure_of(sum, "hits_per_s");
	const double reads = hits + figure_of(sum, "misses_per_s");
	json_object_set_new(sum, "hit_percent",
			    reads > 0 ? json_integer((json_int_t)(100 * hits / reads))
				      : json_null());
	json_object_set_new(pool, "local_cache", sum);
}
