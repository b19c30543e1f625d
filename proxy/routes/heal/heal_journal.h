/* heal_journal.h - the journal: a file that lists the keys of the writes in flight. It survives a
 * crash of the proxy.
 *
 * A write goes to several racks, which are pools that each hold one replica of the key. If a rack
 * misses the write, the proxy stores a hint about that on the other racks' servers, so that the key
 * is repaired later (heal_hints.h). A write stays in the journal until all racks have answered and
 * all its hints are stored.
 *
 * The file is memory-mapped, so an entry costs no system call. Each worker keeps its own journal
 * locked while it lives, so an unlocked journal belongs to a dead proxy. A proxy that finds such a
 * journal for its own racks creates hints from the entries. The file is never synced, so a journal
 * from before the host's last boot may be out of date, and is ignored.
 *
 * Threads:   the worker's own.
 * Ownership: healer.journal. journal_close() deletes the file, unless it still has entries.
 * Errors:    if the file cannot be created, or is full, writes get no entry.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_JOURNAL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_JOURNAL_H

#include "common/base/slice.h"

enum { JOURNAL_SLOT_BYTES = 128 };

/* What the client was told about its write. Release 0.4.0 does not know PROOF_CREATED, and reads it
 * as PROOF_WRITTEN. */
enum journal_proof {
	PROOF_NONE, /* no reply yet, or the reply says that nothing has changed */
	PROOF_WRITTEN,
	PROOF_CREATED, /* a command that only creates keys, such as SET NX, has succeeded */
};

/* A slot of the file. An entry is a chain of one or more slots. If a key does not fit into the
 * first slot, or the write has several keys, the keys continue in the next slots. */
struct journal_entry {
	uint64_t start_us;
	uint32_t more; /* the index of the entry's next slot; 0: there is none */
	uint32_t next; /* in a free slot: the index of the next free slot */
	/* The racks to which the write was sent, as a bit mask. This field is nonzero only in the
	 * first slot of an entry that is in use. A reader finds the entries by looking for such
	 * slots. */
	uint32_t asked;
	uint32_t confirmed; /* the racks that have run the write */
	uint8_t first_rack; /* the rack that gets the hint if no rack has confirmed the write */
	uint8_t proof;	    /* an enum journal_proof; a damaged file may have any value */
	uint8_t ends_key;   /* 1 if a key ends in this slot */
	uint8_t key_bytes;
	char key[JOURNAL_SLOT_BYTES - 28];
};

struct heal_journal;

/* Create the journal of the worker with this name. `racks` is a number that identifies the set of
 * racks; all proxies of these racks must pass the same number. On failure, logs the reason and
 * returns NULL. */
struct heal_journal *journal_open(const char *folder, uint64_t racks, const char *worker);
void journal_close(struct heal_journal *j);

/* Returns a new entry with this key, or NULL if the file is full. journal_read() ignores the entry
 * until the caller has set the field `asked`. */
struct journal_entry *journal_add(struct heal_journal *j, struct slice key);
void journal_add_key(struct heal_journal *j, struct journal_entry *e, struct slice key);
void journal_remove(struct heal_journal *j, struct journal_entry *e);

typedef void journal_key_fn(void *ctx, const struct journal_entry *e, struct slice key);

/* Call `fn` for each key in `file`, the contents of a journal. Damaged contents are tolerated. */
void journal_read(struct slice file, journal_key_fn *fn, void *ctx);
/* Call journal_read() for each journal that a dead proxy has left in the folder of `j`, and delete
 * that journal. If `fn` is NULL, only look for such journals. Returns false if there are none. */
bool journal_read_orphans(const struct heal_journal *j, journal_key_fn *fn, void *ctx);

#endif
