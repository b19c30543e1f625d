#include "common/proto/redis/resp_catalog.h"

#include <ctype.h>

#include "common/proto/redis/resp_learnt.h"
#include "common/proto/redis/resp_value.h"

/* A name that is not in our table. */
struct catalog_entry {
	char name[LEARNT_NAME_BYTES]; /* in lower case, zero-filled */
	/* Empty if no server has the command, or the proxy refuses it. */
	struct scratch description;
	UT_hash_handle hh;
};

struct resp_catalog {
	bool has_row[RESP_COUNT];
	struct catalog_entry *by_name;
	struct scratch others;
};

struct resp_catalog *resp_catalog_new(void)
{
	return xcalloc(1, sizeof(struct resp_catalog));
}

void resp_catalog_free(struct resp_catalog **catalog)
{
	if (*catalog == NULL) return;
	struct catalog_entry *entry = (*catalog)->by_name;
	HASH_CLEAR(hh, (*catalog)->by_name);
	while (entry != NULL) {
		struct catalog_entry *next = entry->hh.next;
		scratch_fini(&entry->description);
		free(entry);
		entry = next;
	}
	scratch_fini(&(*catalog)->others);
	free(*catalog);
	*catalog = NULL;
}

/* Make the hash table's key for `name`. Returns false if the name is empty, or is longer than the
 * proxy allows for a command name. */
static bool make_key(struct slice name, char key[LEARNT_NAME_BYTES])
{
	memset(key, 0, LEARNT_NAME_BYTES);
	if (name.n == 0 || name.n >= LEARNT_NAME_BYTES) return false;
	for (size_t i = 0; i < name.n; i++) key[i] = (char)tolower((unsigned char)name.p[i]);
	return true;
}

static struct catalog_entry *find_entry(const struct resp_catalog *catalog, struct slice name)
{
	char key[LEARNT_NAME_BYTES];
	struct catalog_entry *entry = NULL;
	if (make_key(name, key)) HASH_FIND(hh, catalog->by_name, key, sizeof(key), entry);
	return entry;
}

/* Returns NULL if the name has an entry already or is invalid, or if the catalog is full. */
static struct catalog_entry *add_entry(struct resp_catalog *catalog, struct slice name)
{
	char key[LEARNT_NAME_BYTES];
	if (!make_key(name, key) || find_entry(catalog, name) != NULL ||
	    HASH_COUNT(catalog->by_name) >= LEARNT_MAX)
		return NULL;
	struct catalog_entry *entry = xcalloc(1, sizeof(*entry));
	memcpy(entry->name, key, sizeof(key));
	HASH_ADD(hh, catalog->by_name, name, sizeof(entry->name), entry);
	return entry;
}

/* Store the description in `entry`, which may be NULL. True: it was stored. */
static bool describe(struct catalog_entry *entry, struct slice value)
{
	struct description d;
	if (entry == NULL || entry->description.n > 0 || !description_read(value, &d) ||
	    learnt_route_of(&d) == OP_REFUSED)
		return false;
	scratch_puts(&entry->description, value);
	return true;
}

static void add_row(struct resp_catalog *catalog, const struct resp_command *row,
		    const struct description *d)
{
	struct description sub;
	catalog->has_row[row->op.id] = true;
	if ((row->flags & RESP_CONTAINER) == 0) return;
	/* Before Redis 7, servers do not list their subcommands, so assume that they have all
	 * subcommands in our table. */
	for (uint32_t i = RESP_FROM_end; d->fields[AT_SUBCOMMANDS].n == 0 && i < RESP_COUNT; i++)
		catalog->has_row[i] |= resp_is_subcommand_of(resp_command_at(i), row);
	for (struct slice rest = resp_elements(d->fields[AT_SUBCOMMANDS]); rest.n > 0;) {
		if (!description_read(resp_next_value(&rest), &sub)) continue;
		const struct resp_command *found = resp_command_named(description_name(&sub));
		if (found != NULL) catalog->has_row[found->op.id] = true;
	}
}

bool resp_catalog_add(struct resp_catalog *catalog, struct slice reply)
{
	bool has_any = false;
	for (struct slice rest = resp_elements(reply); rest.n > 0;) {
		const struct slice value = resp_next_value(&rest);
		struct description d;
		if (!description_read(value, &d)) continue;
		has_any = true;
		const struct resp_command *row = resp_command_find(description_name(&d));
		if (row != NULL) add_row(catalog, row, &d);
		else if (describe(add_entry(catalog, description_name(&d)), value))
			scratch_puts(&catalog->others, value);
	}
	return has_any;
}

/* True if our table has the command, so that the servers need not be asked about it. In a name like
 * "config|get", only the part before the bar is looked up. */
static bool has_known_verb(struct slice name)
{
	const char *bar = memchr(name.p, '|', name.n);
	if (bar != NULL) name.n = (size_t)(bar - name.p);
	return resp_command_find(name) != NULL;
}

bool resp_catalog_put_question(struct resp_catalog *catalog, const struct slice *names,
			       uint32_t count, struct scratch *question)
{
	struct scratch words = { 0 };
	uint64_t word_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (has_known_verb(names[i]) || add_entry(catalog, names[i]) == NULL) continue;
		resp_put_bulk(&words, names[i]);
		word_count++;
	}
	if (word_count == 0) return false;
	resp_put_head(question, '*', 2 + word_count);
	resp_put_bulk(question, SLICE("COMMAND"));
	resp_put_bulk(question, SLICE("INFO"));
	scratch_puts(question, scratch_slice(&words));
	scratch_fini(&words);
	return true;
}

void resp_catalog_add_answer(struct resp_catalog *catalog, struct slice question,
			     struct slice reply)
{
	struct resp_cursor names, values;
	resp_enter(question, &names);
	resp_next(&names);
	resp_next(&names);
	resp_enter(reply, &values);
	while (names.left > 0 && values.left > 0)
		describe(find_entry(catalog, resp_text(resp_next(&names))), resp_next(&values));
}

bool resp_catalog_has_row(const struct resp_catalog *catalog, const struct resp_command *row)
{
	return catalog->has_row[row->op.id];
}

bool resp_catalog_find(const struct resp_catalog *catalog, struct slice name,
		       struct description *out)
{
	const struct catalog_entry *entry = find_entry(catalog, name);
	return entry != NULL && description_read(scratch_slice(&entry->description), out);
}

struct slice resp_catalog_others(const struct resp_catalog *catalog)
{
	return scratch_slice(&catalog->others);
}
