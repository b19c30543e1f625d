/* The table of pending deletes. */
#include "proxy/spool/pending_deletes.h"

#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "proxy/spool/spool_batch.h"
#include "proxy/spool/spool_line.h"

enum {
	/* The number of buckets is fixed, because rehashing under the lock would stall the workers.
	 * At the memory limit, a bucket has about three entries. */
	BUCKETS = 1 << 18,
	BUCKETS_PER_LOCK = 4096, /* a scan of the table releases the lock after this many buckets */
	MALLOC_BYTES = 16,
	AGAIN_US = 1000000,
	REFUSING_US = 10000000,
	FILE_SLACK_BYTES = 1 << 20,
};

struct pending_delete {
	struct pending_delete *next; /* in its bucket */
	TAILQ_ENTRY(pending_delete) in_list;
	struct pending_list *list;
	/* The list of the server that has the key's gutter value, or NULL. Holds a reference. */
	struct pending_list *gutter_at;
	uint32_t version; /* changes whenever the entry is renewed */
	/* The sender of the delete in flight (see CARRIER_BATCH); 0: none is in flight. */
	uint32_t carrier;
	uint32_t key_bytes;
	uint8_t kind;	    /* enum pending_kind */
	bool is_optional;   /* it was only ever added as PENDING_OPTIONAL_KEY */
	bool is_one_delete; /* it stands for one client's delete, and for nothing else */
	bool is_refused;
	bool is_unsaved; /* the disk has failed */
	char key[];
};

struct pending_list {
	uint32_t alarms; /* atomic */
	uint32_t refs;	 /* includes one reference while the list is in all->busy */
	struct server_outage outage;
	struct pending_deletes *all;
	char *name; /* "POOL\0HOST\0PORT": the key in all->by_name */
	struct endpoint server;
	TAILQ_HEAD(, pending_delete) entries;
	uint32_t count, gutter_value_count, optional_count;
	bool has_overflowed;
	/* When the server began to refuse deletes; 0 if a delete has succeeded since. */
	uint64_t refused_us;
	bool is_busy;
	LIST_ENTRY(pending_list) busy;
	UT_hash_handle hh;
	/* The state of the current pass. A pass sends each entry of the list once, in one or more
	 * batches. */
	struct spool_batch *batch; /* in flight, or NULL */
	uint32_t pass_left;	   /* the entries that the pass has yet to send */
	bool pass_has_failed;
	/* The snapshot in which the pass began, and the earliest time for the next pass. */
	uint64_t pass_serial, again_us;
};

struct pending_deletes {
	pthread_mutex_t lock;
	struct mailbox *main;
	char *folder; /* or NULL */
	char *boot_id;
	struct pending_file file;
	struct scratch record;
	/* The records that begin each file. The first names this process, and has `own_bytes`. */
	struct scratch processes;
	size_t own_bytes;
	struct pending_delete **buckets; /* [BUCKETS]; NULL while there is no pending delete */
	uint64_t seed, bytes;
	uint64_t record_bytes; /* an upper bound for the file's size after compaction */
	uint32_t version;
	struct pending_list *by_name;
	/* The lists that have entries or have lost some. A list that becomes empty stays here until
	 * the next pending_deletes_tidy(). */
	LIST_HEAD(, pending_list) busy;
};

/* --- lists; the caller has the lock -------------------------------------------------------- */

static void list_unref(struct pending_list *list)
{
	if (!list || --list->refs > 0) return;
	HASH_DEL(list->all->by_name, list);
	free(list->name);
	free(list);
}

static void list_set_alarm(struct pending_list *list, uint32_t alarm, bool is_on)
{
	if (is_on) __atomic_fetch_or(&list->alarms, alarm, __ATOMIC_SEQ_CST);
	else __atomic_fetch_and(&list->alarms, ~alarm, __ATOMIC_SEQ_CST);
}

static void list_set_busy(struct pending_list *list)
{
	const struct mail mail = { .kind = MAIN_NOTES, .number = !list->is_busy };
	mailbox_post(list->all->main, &mail);
	if (list->is_busy) return;
	list->is_busy = true;
	list->refs++;
	LIST_INSERT_HEAD(&list->all->busy, list, busy);
}

static void list_put_record(const struct pending_list *list, struct pending_name name,
			    struct scratch *out)
{
	pending_record_put(&(struct pending_record){ list->name, list->server, name }, out);
}

static bool append_record(struct pending_deletes *all)
{
	return pending_file_append(&all->file, all->folder, scratch_slice(&all->processes),
				   scratch_slice(&all->record));
}

static bool list_write_down(const struct pending_list *list, struct pending_name name)
{
	struct pending_deletes *all = list->all;
	if (!all->folder) return true;
	scratch_clear(&all->record);
	list_put_record(list, name, &all->record);
	return append_record(all);
}

static void list_overflow(struct pending_list *list)
{
	if (list->has_overflowed) return;
	list->has_overflowed = true;
	list_write_down(list, (struct pending_name){ .kind = PENDING_LOSS });
	list_set_busy(list);
	log_error("pool %s: server %s:%u keeps stale values, because the memory for pending "
		  "deletes is full",
		  list->name, list->server.host, list->server.port);
}

/* --- the table; the caller has the lock ---------------------------------------------------- */

static struct pending_name name_of(const struct pending_delete *n)
{
	return (struct pending_name){ n->kind, { n->key, n->key_bytes } };
}

/* The name by which the entry is added to a file, or to another list. */
static struct pending_name full_name_of(const struct pending_delete *n)
{
	return (struct pending_name){ n->is_optional ? PENDING_OPTIONAL_KEY : n->kind,
				      name_of(n).key };
}

static uint8_t table_kind(enum pending_kind kind)
{
	return kind == PENDING_OPTIONAL_KEY ? PENDING_KEY : kind;
}

/* False for the entries whose loss needs no flush. */
static bool is_needed(enum pending_kind kind)
{
	return kind != PENDING_GUTTER_VALUE && kind != PENDING_OPTIONAL_KEY;
}

static size_t bytes_of(struct pending_name name)
{
	return sizeof(struct pending_delete) + name.key.n + MALLOC_BYTES;
}

static size_t record_bytes_of(const struct pending_list *list, struct pending_name name)
{
	const size_t with_gutter_value = 2;
	return with_gutter_value * (sizeof(struct pending_delete) + list->hh.keylen + name.key.n);
}

/* Returns the pointer that points to the entry, or else the NULL pointer at the end of its bucket.
 * all->buckets must be allocated. */
static struct pending_delete **link_to(const struct pending_list *list, struct pending_name name)
{
	const struct pending_deletes *all = list->all;
	const uint64_t hash = XXH3_64bits_withSeed(name.key.p, name.key.n, all->seed);
	struct pending_delete **link = &all->buckets[hash % BUCKETS];
	for (const struct pending_delete *n; (n = *link); link = &(*link)->next)
		if (n->list == list && n->kind == table_kind(name.kind) &&
		    slice_eq(name_of(n).key, name.key))
			break;
	return link;
}

static struct pending_delete *find(const struct pending_list *list, struct pending_name name)
{
	return list->count > 0 ? *link_to(list, name) : NULL;
}

/* Optional entries, and those for gutter values, may fill only half of the memory. They matter less
 * than the others; a gutter value expires anyway. */
static bool has_room(const struct pending_deletes *all, struct pending_name name)
{
	const size_t most =
	    is_needed(name.kind) ? PENDING_DELETES_BYTES_MAX : PENDING_DELETES_BYTES_MAX / 2;
	return name.kind == PENDING_FLUSH || name.kind == PENDING_WATCH ||
	       all->bytes + bytes_of(name) <= most;
}

static struct pending_delete *insert(struct pending_list *list, struct pending_name name)
{
	struct pending_deletes *all = list->all;
	struct pending_delete *n = xmalloc(sizeof(*n) + name.key.n);
	*n = (struct pending_delete){ .list = list,
				      .key_bytes = (uint32_t)name.key.n,
				      .kind = table_kind(name.kind),
				      .is_optional = name.kind == PENDING_OPTIONAL_KEY };
	if (name.key.n > 0) memcpy(n->key, name.key.p, name.key.n);
	if (!all->buckets) all->buckets = xcalloc(BUCKETS, sizeof(struct pending_delete *));
	*link_to(list, name) = n;
	all->bytes += bytes_of(name);
	all->record_bytes += record_bytes_of(list, name);
	if (name.kind == PENDING_FLUSH) {
		TAILQ_INSERT_HEAD(&list->entries, n, in_list);
		list_set_alarm(list, ALARM_FLUSH, true);
	} else {
		TAILQ_INSERT_TAIL(&list->entries, n, in_list);
	}
	n->is_unsaved = !list_write_down(list, name);
	list->gutter_value_count += name.kind == PENDING_GUTTER_VALUE;
	list->optional_count += n->is_optional;
	if (list->count++ > 0) return n;
	list_set_alarm(list, ALARM_NOTES, true);
	list->again_us = 0;
	list_set_busy(list);
	return n;
}

static void save_again(struct pending_delete *n)
{
	const struct pending_name value = { PENDING_GUTTER_VALUE, name_of(n).key };
	n->is_unsaved = !list_write_down(n->list, full_name_of(n)) ||
			(n->gutter_at && !list_write_down(n->gutter_at, value));
}

static void renew(struct pending_delete *n, enum pending_kind kind)
{
	if (n->is_optional && kind == PENDING_KEY) {
		n->is_optional = false;
		n->list->optional_count--;
		save_again(n);
	}
	n->version = ++n->list->all->version;
	n->carrier = 0;
	n->is_one_delete = false;
}

/* Add the entry `name` to `list`, or renew it if it exists. Use this for an entry that follows from
 * an existing one: either the existing entry moves to another server's list, or its gutter value
 * must be deleted. Such an entry must not be lost, so the memory limit is not checked. */
static void replace(struct pending_list *list, struct pending_name name)
{
	struct pending_delete *n = find(list, name);
	renew(n ? n : insert(list, name), name.kind);
}

/* Call it when the key's gutter value, if it has one, is no longer needed. Adds a pending delete
 * for that value to the list of the server that stores it. */
static void end_gutter_value(struct pending_delete *n)
{
	if (n->gutter_at)
		replace(n->gutter_at,
			(struct pending_name){ PENDING_GUTTER_VALUE, name_of(n).key });
	list_unref(n->gutter_at);
	n->gutter_at = NULL;
}

static void set_gutter_at(struct pending_delete *n, struct pending_list *gutter_at)
{
	if (!gutter_at || gutter_at == n->gutter_at) return;
	end_gutter_value(n);
	gutter_at->refs++;
	n->gutter_at = gutter_at;
	n->is_unsaved |= !list_write_down(
	    gutter_at, (struct pending_name){ PENDING_GUTTER_VALUE, name_of(n).key });
}

static void drop(struct pending_delete *n)
{
	struct pending_list *list = n->list;
	end_gutter_value(n);
	*link_to(list, name_of(n)) = n->next;
	TAILQ_REMOVE(&list->entries, n, in_list);
	list->all->bytes -= bytes_of(name_of(n));
	list->all->record_bytes -= record_bytes_of(list, name_of(n));
	if (n->kind == PENDING_FLUSH) list_set_alarm(list, ALARM_FLUSH, false);
	list->gutter_value_count -= n->kind == PENDING_GUTTER_VALUE;
	list->optional_count -= n->is_optional;
	if (--list->count == 0) list_set_alarm(list, ALARM_NOTES, false);
	free(n);
}

static void refuse(struct pending_delete *n)
{
	n->is_refused = true;
	if (!n->is_optional && !n->list->refused_us) n->list->refused_us = clock_now_us();
}

/* Make room for `name` in `list` by dropping entries of the longest list. If `list` itself is the
 * longest, nothing is dropped. Without this function, one server that stays dead would use up the
 * memory that all other servers need. The dead server's list would overflow sooner or later
 * anyway. */
static void take_room_from_longest(struct pending_list *list, struct pending_name name)
{
	struct pending_list *longest = list, *other = NULL;
	LIST_FOREACH (other, &list->all->busy, busy)
		if (other->count > longest->count) longest = other;
	struct pending_delete *n = longest == list ? NULL : TAILQ_FIRST(&longest->entries);
	for (struct pending_delete *next = NULL; n && !has_room(list->all, name); n = next) {
		next = TAILQ_NEXT(n, in_list);
		if (n->kind == PENDING_FLUSH || n->kind == PENDING_WATCH) continue;
		if (is_needed(full_name_of(n).kind)) list_overflow(longest);
		/* Forget the gutter value. Otherwise drop() would add an entry for it, and use up
		 * the memory that we are freeing. */
		list_unref(n->gutter_at);
		n->gutter_at = NULL;
		drop(n);
	}
}

/* --- one pending delete -------------------------------------------------------------------- */

static enum pending_result add(struct pending_list *list, struct pending_name name,
			       struct pending_list *gutter_at, bool is_for_delete)
{
	pthread_mutex_lock(&list->all->lock);
	struct pending_delete *n = find(list, name);
	if (!n && name.kind == PENDING_KEY && !has_room(list->all, name))
		take_room_from_longest(list, name);
	const enum pending_result result = n			       ? PENDING_IS_RENEWED
					   : has_room(list->all, name) ? PENDING_IS_NEW
								       : PENDING_IS_LOST;
	if (result == PENDING_IS_NEW) n = insert(list, name);
	else if (n && n->is_unsaved) save_again(n);
	if (n) {
		renew(n, name.kind);
		set_gutter_at(n, gutter_at);
		n->is_one_delete = is_for_delete && result == PENDING_IS_NEW;
	} else if (is_needed(name.kind)) {
		list_overflow(list);
	}
	pthread_mutex_unlock(&list->all->lock);
	return result;
}

enum pending_result pending_delete_add(struct pending_list *list, struct pending_name name,
				       struct pending_list *gutter_at)
{
	return add(list, name, gutter_at, false);
}

enum pending_result pending_delete_add_for_delete(struct pending_list *list, struct slice key)
{
	return add(list, (struct pending_name){ PENDING_KEY, key }, NULL, true);
}

void pending_delete_on_late_delete(struct pending_list *list, struct slice key)
{
	pthread_mutex_lock(&list->all->lock);
	struct pending_delete *n = find(list, (struct pending_name){ PENDING_KEY, key });
	if (n && n->is_one_delete) drop(n);
	pthread_mutex_unlock(&list->all->lock);
}

bool pending_delete_is_saved(struct pending_list *list, struct pending_name name)
{
	pthread_mutex_lock(&list->all->lock);
	const struct pending_delete *n = find(list, name);
	const bool is_saved = !n || !n->is_unsaved;
	pthread_mutex_unlock(&list->all->lock);
	return is_saved;
}

bool pending_delete_exists(struct pending_list *list, struct pending_name name)
{
	pthread_mutex_lock(&list->all->lock);
	const bool exists = find(list, name) != NULL;
	pthread_mutex_unlock(&list->all->lock);
	return exists;
}

bool pending_delete_is_optional(const struct pending_list *list, struct slice key)
{
	pthread_mutex_lock(&list->all->lock);
	const struct pending_delete *n = find(list, (struct pending_name){ PENDING_KEY, key });
	const bool is_optional = n && n->is_optional;
	pthread_mutex_unlock(&list->all->lock);
	return is_optional;
}

static enum pending_delete_claim claim_of(const struct pending_delete *n, uint32_t carrier)
{
	if (!n || n->carrier == carrier) return CLAIM_NEEDLESS;
	if (carrier == CARRIER_BATCH) return n->carrier ? CLAIM_NEEDLESS : CLAIM_GRANTED;
	return n->is_refused ? CLAIM_REFUSED : CLAIM_GRANTED;
}

enum pending_delete_claim pending_delete_claim(struct pending_list *list, struct pending_name name,
					       uint32_t carrier, uint32_t *version_out)
{
	pthread_mutex_lock(&list->all->lock);
	struct pending_delete *n = find(list, name);
	const enum pending_delete_claim claim = claim_of(n, carrier);
	if (n && claim == CLAIM_GRANTED) {
		n->carrier = carrier;
		*version_out = n->version;
	}
	pthread_mutex_unlock(&list->all->lock);
	return claim;
}

static void settle(struct pending_delete *n, bool is_current, enum pending_outcome outcome)
{
	if (outcome == PENDING_REFUSED && n->kind != PENDING_GUTTER_VALUE) refuse(n);
	if (outcome == PENDING_DONE) {
		n->is_refused = false;
		n->list->refused_us = 0;
	}
	if (!is_current) return;
	n->carrier = 0;
	if (outcome == PENDING_DONE) drop(n);
}

void pending_delete_settle(struct pending_list *list, struct pending_name name, uint32_t version,
			   enum pending_outcome outcome)
{
	pthread_mutex_lock(&list->all->lock);
	struct pending_delete *n = find(list, name);
	if (n) settle(n, n->version == version, outcome);
	pthread_mutex_unlock(&list->all->lock);
}

void pending_delete_on_refusal(struct pending_list *list, struct pending_name name)
{
	pthread_mutex_lock(&list->all->lock);
	struct pending_delete *n = find(list, name);
	if (n) refuse(n);
	pthread_mutex_unlock(&list->all->lock);
}

void pending_delete_pass_on(struct pending_list *list, struct pending_name name,
			    struct pending_list *to)
{
	pthread_mutex_lock(&list->all->lock);
	struct pending_delete *n = find(list, name);
	if (n && to != list) {
		replace(to, full_name_of(n));
		drop(n);
	}
	pthread_mutex_unlock(&list->all->lock);
}

/* --- batches ------------------------------------------------------------------------------- */

static bool list_is_due(struct pending_list *list, uint64_t serial)
{
	const bool is_down = __atomic_load_n(&list->alarms, __ATOMIC_RELAXED) & ALARMS_DOWN;
	if (list->batch || list->count == 0) return false;
	if (list->pass_serial == serial && list->pass_left > 0) return true;
	if (list->pass_serial == serial && (is_down || clock_now_us() < list->again_us))
		return false;
	list->pass_serial = serial;
	list->pass_left = list->count;
	list->pass_has_failed = false;
	return true;
}

/* Build a batch from the first entries of the list. Those entries move to the end of the list, so
 * that the next batch takes other entries. */
static struct spool_batch *batch_new(struct pending_list *list)
{
	struct spool_batch *b = list->batch = xcalloc(1, sizeof(*b));
	b->list = list;
	kept_delete_init(&b->first, list->name, &(struct server_spec){ .endpoint = list->server },
			 SLICE(""));
	if (list->pass_left > list->count) list->pass_left = list->count;
	for (; list->pass_left > 0 && b->count < KEYS_MAX && b->keys_text.n < BATCH_BYTES;
	     list->pass_left--) {
		struct pending_delete *n = TAILQ_FIRST(&list->entries);
		b->keys[b->count++] = (struct batch_key){ .batch = b,
							  .key_at = (uint32_t)b->keys_text.n,
							  .key_bytes = n->key_bytes,
							  .kind = n->kind };
		scratch_put(&b->keys_text, n->key, n->key_bytes);
		TAILQ_REMOVE(&list->entries, n, in_list);
		TAILQ_INSERT_TAIL(&list->entries, n, in_list);
	}
	scratch_reserve(&b->keys_text, 1); /* so that even an empty key has a valid pointer */
	return b;
}

struct spool_batch *pending_deletes_next_batch(struct pending_deletes *all, uint64_t serial)
{
	pthread_mutex_lock(&all->lock);
	struct pending_list *list = LIST_FIRST(&all->busy);
	while (list && !list_is_due(list, serial)) list = LIST_NEXT(list, busy);
	struct spool_batch *b = list ? batch_new(list) : NULL;
	pthread_mutex_unlock(&all->lock);
	return b;
}

static void batch_free(struct pending_list *list)
{
	if (list->batch) scratch_fini(&list->batch->keys_text);
	free(list->batch);
	list->batch = NULL;
}

void pending_deletes_on_batch(struct spool_batch *b)
{
	struct pending_list *list = b->list;
	pthread_mutex_lock(&list->all->lock);
	for (uint32_t i = 0; i < b->count; i++)
		list->pass_has_failed |= b->keys[i].state != KEY_DONE;
	if (b->stops) list->pass_left = 0;
	if (list->pass_has_failed && !b->is_outdated) list->again_us = clock_now_us() + AGAIN_US;
	if (b->is_outdated) list->pass_serial = 0;
	batch_free(list);
	pthread_mutex_unlock(&list->all->lock);
}

void pending_deletes_hurry(struct pending_deletes *all)
{
	struct pending_list *list = NULL;
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH (list, &all->busy, busy) {
		list->again_us = 0;
		/* If the batch in flight fails, pending_deletes_on_batch() sets again_us, which
		 * would undo the line above. So also reset pass_serial: the next pass then starts
		 * at once, whatever again_us is. */
		if (list->batch) list->pass_serial = 0;
	}
	pthread_mutex_unlock(&all->lock);
}

/* --- for the main thread ------------------------------------------------------------------- */

void pending_deletes_report(struct pending_deletes *all,
			    void (*fn)(void *ctx, struct pending_report *report), void *ctx)
{
	struct pending_list *list = NULL;
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH (list, &all->busy, busy) {
		if (list->count == 0 ||
		    (__atomic_load_n(&list->alarms, __ATOMIC_RELAXED) & ALARMS_DOWN))
			list->refused_us = 0;
		const bool is_refusing =
		    list->refused_us && clock_now_us() - list->refused_us >= REFUSING_US;
		struct pending_report report = { list->name,	       &list->server,
						 list->count,	       list->gutter_value_count,
						 list->optional_count, list->has_overflowed,
						 is_refusing };
		fn(ctx, &report);
		list->has_overflowed = report.has_overflowed;
	}
	pthread_mutex_unlock(&all->lock);
}

/* Append the records of BUCKETS_PER_LOCK buckets, starting at `first`. The caller has the lock. */
static void put_records(const struct pending_deletes *all, uint32_t first, struct scratch *out)
{
	const struct pending_list *list = first == 0 ? LIST_FIRST(&all->busy) : NULL;
	for (; list; list = LIST_NEXT(list, busy))
		if (list->has_overflowed)
			list_put_record(list, (struct pending_name){ .kind = PENDING_LOSS }, out);
	for (uint32_t i = first; all->buckets && i < first + BUCKETS_PER_LOCK; i++)
		for (const struct pending_delete *n = all->buckets[i]; n; n = n->next) {
			list_put_record(n->list, full_name_of(n), out);
			if (n->gutter_at)
				list_put_record(
				    n->gutter_at,
				    (struct pending_name){ PENDING_GUTTER_VALUE, name_of(n).key },
				    out);
		}
}

bool pending_deletes_write(struct pending_deletes *all, int fd)
{
	struct scratch text = { 0 };
	bool is_good = true;
	scratch_puts(&text, SLICE(PENDING_FILE_HEAD));
	for (uint32_t first = 0; is_good && first < BUCKETS; first += BUCKETS_PER_LOCK) {
		pthread_mutex_lock(&all->lock);
		put_records(all, first, &text);
		pthread_mutex_unlock(&all->lock);
		is_good = write(fd, text.p, text.n) == (ssize_t)text.n;
		scratch_clear(&text);
	}
	scratch_fini(&text);
	return is_good;
}

/* Compact the file by writing all entries to a new one. Entries that are added meanwhile go
 * straight to the new file. The old file is deleted when the new file is complete. Returns false if
 * the disk has failed. */
static bool rewrite_file(struct pending_deletes *all)
{
	struct pending_file old = all->file;
	bool is_good = true;
	all->file = (struct pending_file){ .told_us = old.told_us };
	for (uint32_t first = 0; first < BUCKETS; first += BUCKETS_PER_LOCK) {
		scratch_clear(&all->record);
		put_records(all, first, &all->record);
		if (all->record.n > 0) is_good &= append_record(all);
		pthread_mutex_unlock(&all->lock);
		give_way();
		pthread_mutex_lock(&all->lock);
	}
	pending_file_close(&old, is_good ? PENDING_FILE_GOES : PENDING_FILE_STAYS);
	return is_good;
}

/* When a server has got its deletes, they must leave the file. Otherwise the next process would
 * repeat them, and delete newer values. */
void pending_deletes_tidy(struct pending_deletes *all)
{
	struct pending_list *list = NULL, *next = NULL;
	bool is_one_done = false;
	pthread_mutex_lock(&all->lock);
	LIST_FOREACH_SAFE (list, &all->busy, busy, next) {
		if (list->count > 0 || list->has_overflowed || list->batch) continue;
		LIST_REMOVE(list, busy);
		list->is_busy = false;
		is_one_done = true;
		list_unref(list);
	}
	if (LIST_EMPTY(&all->busy)) {
		pending_file_close(&all->file, PENDING_FILE_GOES);
		all->processes.n = all->own_bytes;
		free((void *)all->buckets);
		all->buckets = NULL;
	} else if (all->file.path &&
		   (is_one_done || all->file.bytes > 2 * all->record_bytes + FILE_SLACK_BYTES)) {
		rewrite_file(all);
	}
	pending_file_touch(&all->file);
	scratch_fini(&all->record);
	pthread_mutex_unlock(&all->lock);
}

bool pending_deletes_are_empty(struct pending_deletes *all)
{
	pthread_mutex_lock(&all->lock);
	const bool is_empty = LIST_EMPTY(&all->busy);
	pthread_mutex_unlock(&all->lock);
	return is_empty;
}

void pending_deletes_adopt(struct pending_deletes *all, const struct pending_record *record)
{
	struct pending_list *list = pending_list_get(all, record->pool, &record->server);
	if (record->name.kind != PENDING_LOSS) pending_delete_add(list, record->name, NULL);
	pthread_mutex_lock(&all->lock);
	if (record->name.kind == PENDING_LOSS) list_overflow(list);
	list_unref(list);
	pthread_mutex_unlock(&all->lock);
}

void pending_deletes_add_process(struct pending_deletes *all, const char *process)
{
	const struct pending_record record = { PENDING_PROCESS,
					       { (char *)(uintptr_t)process, 0 },
					       { PENDING_WATCH, slice_of(all->boot_id) } };
	pthread_mutex_lock(&all->lock);
	scratch_clear(&all->record);
	pending_record_put(&record, &all->record);
	if (all->file.path) append_record(all);
	scratch_puts(&all->processes, scratch_slice(&all->record));
	pthread_mutex_unlock(&all->lock);
}

bool pending_deletes_have_folder(const struct pending_deletes *all)
{
	return all->folder != NULL;
}

/* --- setup and teardown -------------------------------------------------------------------- */

struct pending_list *pending_list_get(struct pending_deletes *all, const char *pool,
				      const struct endpoint *server)
{
	struct scratch name = { 0 };
	struct pending_list *list = NULL;
	scratch_printf(&name, "%s%c%s%c%u", pool, 0, server->host, 0, server->port);
	pthread_mutex_lock(&all->lock);
	HASH_FIND(hh, all->by_name, name.p, name.n, list);
	if (!list) {
		list = xcalloc(1, sizeof(*list));
		list->all = all;
		list->name = memcpy(xmalloc(name.n), name.p, name.n);
		list->server = (struct endpoint){ list->name + strlen(pool) + 1, server->port };
		TAILQ_INIT(&list->entries);
		HASH_ADD_KEYPTR(hh, all->by_name, list->name, name.n, list);
	}
	list->refs++;
	pthread_mutex_unlock(&all->lock);
	scratch_fini(&name);
	return list;
}

void pending_list_unref(struct pending_list *list)
{
	if (!list) return;
	struct pending_deletes *all = list->all;
	pthread_mutex_lock(&all->lock);
	list_unref(list);
	pthread_mutex_unlock(&all->lock);
}

uint32_t *pending_list_alarms(struct pending_list *list)
{
	return &list->alarms;
}

struct server_outage *pending_list_outage(struct pending_list *list)
{
	return &list->outage;
}

struct pending_deletes *pending_deletes_new(struct mailbox *main, struct pending_place place)
{
	struct pending_deletes *all = xcalloc(1, sizeof(*all));
	pthread_mutex_init(&all->lock, NULL);
	all->main = main;
	all->folder = xstrdup(place.folder);
	all->boot_id = xstrdup(place.boot_id);
	if (place.folder) pending_deletes_add_process(all, place.process);
	all->own_bytes = all->processes.n;
	random_bytes(&all->seed, sizeof(all->seed));
	LIST_INIT(&all->busy);
	return all;
}

uint32_t pending_deletes_free(struct pending_deletes **all, enum pending_file_end end)
{
	uint32_t left = 0;
	if (!*all) return 0;
	pthread_mutex_lock(&(*all)->lock);
	const bool is_saved = end == PENDING_FILE_STAYS && (*all)->folder &&
			      !LIST_EMPTY(&(*all)->busy) && rewrite_file(*all);
	pthread_mutex_unlock(&(*all)->lock);
	if (LIST_EMPTY(&(*all)->busy)) end = PENDING_FILE_GOES;
	for (struct pending_list *list; (list = LIST_FIRST(&(*all)->busy));) {
		left += list->has_overflowed;
		for (struct pending_delete *n = TAILQ_FIRST(&list->entries), *next; n; n = next) {
			next = TAILQ_NEXT(n, in_list);
			left += is_needed(full_name_of(n).kind);
			list_unref(n->gutter_at);
			free(n);
		}
		batch_free(list);
		LIST_REMOVE(list, busy);
		list_unref(list);
	}
	pending_file_close(&(*all)->file, end);
	pthread_mutex_destroy(&(*all)->lock);
	scratch_fini(&(*all)->record);
	free((void *)(*all)->buckets);
	scratch_fini(&(*all)->processes);
	free((*all)->folder);
	free((*all)->boot_id);
	free(*all);
	*all = NULL;
	return is_saved ? 0 : left;
}
