#include "proxy/shared/kept_info.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/list.h"
#include "common/base/memory.h"

struct kept_section {
	LIST_ENTRY(kept_section) link;
	uint64_t key;
	uint64_t until_us;
	bool has_text; /* false: a client is still asking the servers */
	struct scratch text;
};

struct kept_info {
	pthread_mutex_t lock;
	uint64_t generation; /* counts the calls of kept_info_forget() */
	LIST_HEAD(, kept_section) answers;
};

static void answer_free(struct kept_section *answer)
{
	LIST_REMOVE(answer, link);
	scratch_fini(&answer->text);
	free(answer);
}

static void drop_expired(struct kept_info *table, uint64_t now_us)
{
	struct kept_section *answer = NULL, *next = NULL;
	LIST_FOREACH_SAFE (answer, &table->answers, link, next)
		if (answer->until_us <= now_us) answer_free(answer);
}

static struct kept_section *answer_find(const struct kept_info *table, uint64_t key)
{
	struct kept_section *answer = NULL;
	LIST_FOREACH (answer, &table->answers, link)
		if (answer->key == key) break;
	return answer;
}

static struct kept_section *answer_add(struct kept_info *table, uint64_t key, uint64_t now_us)
{
	struct kept_section *answer = xcalloc(1, sizeof(*answer));
	answer->key = key;
	answer->until_us = now_us + KEPT_INFO_US;
	LIST_INSERT_HEAD(&table->answers, answer, link);
	return answer;
}

struct kept_info *kept_info_new(void)
{
	struct kept_info *table = xcalloc(1, sizeof(*table));
	pthread_mutex_init(&table->lock, NULL);
	return table;
}

void kept_info_free(struct kept_info **table)
{
	if (*table == NULL) return;
	drop_expired(*table, UINT64_MAX);
	pthread_mutex_destroy(&(*table)->lock);
	free(*table);
	*table = NULL;
}

enum kept_info_result kept_info_find(struct kept_info *table, struct info_claim *claim,
				     uint64_t now_us, struct scratch *out)
{
	enum kept_info_result result = KEPT_INFO_WAIT;
	pthread_mutex_lock(&table->lock);
	drop_expired(table, now_us);
	const struct kept_section *answer = answer_find(table, claim->key);
	if (answer == NULL) {
		answer_add(table, claim->key, now_us);
		claim->generation = table->generation;
		result = KEPT_INFO_ASK;
	} else if (answer->has_text) {
		scratch_puts(out, scratch_slice(&answer->text));
		result = KEPT_INFO_FOUND;
	}
	pthread_mutex_unlock(&table->lock);
	return result;
}

void kept_info_put(struct kept_info *table, const struct info_claim *claim, uint64_t now_us,
		   struct slice text)
{
	pthread_mutex_lock(&table->lock);
	if (claim->generation == table->generation) {
		struct kept_section *answer = answer_find(table, claim->key);
		if (answer != NULL) answer_free(answer);
		answer = answer_add(table, claim->key, now_us);
		answer->has_text = true;
		scratch_puts(&answer->text, text);
	}
	pthread_mutex_unlock(&table->lock);
}

void kept_info_give_up(struct kept_info *table, const struct info_claim *claim)
{
	pthread_mutex_lock(&table->lock);
	struct kept_section *answer = answer_find(table, claim->key);
	if (answer != NULL && !answer->has_text && claim->generation == table->generation)
		answer_free(answer);
	pthread_mutex_unlock(&table->lock);
}

void kept_info_forget(struct kept_info *table)
{
	pthread_mutex_lock(&table->lock);
	table->generation++;
	drop_expired(table, UINT64_MAX);
	pthread_mutex_unlock(&table->lock);
}
