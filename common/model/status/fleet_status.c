#include "common/model/status/fleet_status.h"

/* What the page shows of a verdict. */
struct page_verdict {
	const char *word;
	enum verdict_color color;
	int64_t rank;
};

struct page_pool {
	const char *pool;
	struct page_verdict verdict;
	struct texts lines;
	struct maybe_integer moved_percent;
};

struct page_words {
	struct page_verdict verdict;
	const char *text, *sum;
	struct texts hosts;
	struct {
		struct page_pool *items;
		size_t count;
	} pools;
};

/* clang-format off */
#define SELF struct nanny_status
const struct schema nanny_status_schema = SCHEMA(
	MEMBER(agent), MEMBER(abstains, .if_empty = AS_NULL));
#undef SELF

#define SELF struct fleet_status
const struct schema fleet_status_schema = SCHEMA(
	MEMBER(local_proxies, ONLY_IF(is_from_proxies)),
	MEMBER_LIST_OF(pools, pool_status),
	MEMBER(version, ONLY_IF(is_from_tree)),
	MEMBER(coordinator, .if_empty = AS_NULL, ONLY_IF(is_from_tree)),
	MEMBER_LIST_OF(nannies, nanny_status, ONLY_IF(is_from_tree)),
	MEMBER_LIST_OF(hosts, host_status, .key = "agents", ONLY_IF(is_from_tree)),
	MEMBER_OF(verdict.health, health_summary, .key = "health"));
#undef SELF

#define SELF struct page_verdict
static const struct schema page_verdict_schema = SCHEMA(
	MEMBER(word), MEMBER_WORD(color, verdict_color_words), MEMBER(rank));
#undef SELF

#define SELF struct page_pool
static const struct schema page_pool_schema = SCHEMA(
	MEMBER(pool), MEMBER_OF(verdict, page_verdict, .key = WHOLE_VALUE), MEMBER(lines),
	MEMBER(moved_percent));
#undef SELF

#define SELF struct page_words
static const struct schema page_words_schema = SCHEMA(
	MEMBER_OF(verdict, page_verdict, .key = WHOLE_VALUE), MEMBER(text),
	MEMBER_LIST_OF(pools, page_pool), MEMBER(hosts), MEMBER(sum));
#undef SELF
/* clang-format on */

void fleet_status_fini(struct fleet_status *f)
{
	arena_fini(&f->arena);
	*f = (struct fleet_status){ 0 };
}

static struct page_verdict page_verdict_of(enum verdict_word word, int rank)
{
	return (struct page_verdict){ verdict_word_text(word), verdict_word_color(word), rank };
}

json_t *fleet_status_words(const struct fleet_status *f)
{
	const struct fleet_verdict *v = &f->verdict;
	struct arena a = { 0 };
	struct page_words words = { .verdict = page_verdict_of(v->word, v->rank),
				    .text = v->text,
				    .sum = v->sum,
				    .hosts = v->hosts };
	array_each (item, v->pools) {
		const struct pool_status *p = *item;
		*array_add(&a, &words.pools) =
		    (struct page_pool){ p->pool, page_verdict_of(p->verdict.word, p->verdict.rank),
					p->verdict.lines, transition_moved_percent(p->transition) };
	}
	json_t *out = JSON_OF(page_words, &words);
	arena_fini(&a);
	return out;
}
