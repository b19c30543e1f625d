#include "proxy/routes/heal/heal_board.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/base/memory.h"

/* Guards the list of entries, their reference counts and their facts. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

void heal_facts_set_list(struct heal_facts *facts, struct heal_list *list)
{
	if (facts->list != NULL &&
	    __atomic_sub_fetch(&facts->list->refs, 1, __ATOMIC_ACQ_REL) == 0) {
		key_table_fini(&facts->list->keys);
		free(facts->list);
	}
	facts->list = list;
}

static void copy_facts(struct heal_facts *to, const struct heal_facts *from)
{
	if (from->list != NULL) __atomic_add_fetch(&from->list->refs, 1, __ATOMIC_RELAXED);
	heal_facts_set_list(to, NULL);
	*to = *from;
}

struct heal_entry *board_enter(struct heal_board *board, uint64_t id)
{
	pthread_mutex_lock(&lock);
	struct heal_entry *entry = board->entries;
	while (entry != NULL && entry->id != id) entry = entry->next;
	if (entry == NULL) {
		entry = xcalloc(1, sizeof(*entry));
		entry->next = board->entries;
		entry->id = id;
		board->entries = entry;
	}
	entry->refs++;
	pthread_mutex_unlock(&lock);
	return entry;
}

void board_leave(struct heal_board *board, struct heal_entry *entry)
{
	pthread_mutex_lock(&lock);
	if (--entry->refs == 0) {
		struct heal_entry **at = &board->entries;
		while (*at != entry) at = &(*at)->next;
		*at = entry->next;
		heal_facts_set_list(&entry->facts, NULL);
		free(entry);
	}
	pthread_mutex_unlock(&lock);
}

void board_write(struct heal_entry *entry, const struct heal_facts *facts)
{
	pthread_mutex_lock(&lock);
	copy_facts(&entry->facts, facts);
	__atomic_add_fetch(&entry->serial, 1, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
}

void board_read(struct heal_entry *entry, uint32_t *serial, struct heal_facts *facts)
{
	if (__atomic_load_n(&entry->serial, __ATOMIC_RELAXED) == *serial) return;
	pthread_mutex_lock(&lock);
	copy_facts(facts, &entry->facts);
	*serial = __atomic_load_n(&entry->serial, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
}
