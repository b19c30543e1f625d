/* heal_journal.h - the journal: a file with the keys of the writes in flight. It survives a crash
 * of the proxy.
 *
 * A write stays in the journal until all its hints are stored (heal_hints.h).
 *
 * The file is memory-mapped, so an entry costs no system call. Each worker locks its own journal,
 * so an unlocked journal belongs to a dead proxy. A proxy that finds one for the same racks creates
 * hints from its entries. A journal from before the host's last boot may be out of date, and is not
 * used.
 *
 * Threads:   the worker's own.
 * Ownership: healer.journal. journal_close() deletes the file, unless it still has entries.
 * Errors:    if the file cannot be created, or is full, writes get no entry.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_JOURNAL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_JOURNAL_H

#include "common/base/slice.h"

enum { JOURNAL_SLOT_BYTES = 128 };

/* What the client was told about its write. Release 0.4.0 reads every nonzero value as
 * PROOF_WRITTEN. */
enum journal_proof {
	PROOF_NONE, /* no reply yet, or the reply says that nothing has changed */
	PROOF_WRITTEN,
	PROOF_CREATED, /* written, by a command such as SET NX that leaves an existing key alone */
};

/* A slot of the file. The rest of a long key, and any further keys, continue in the slot `more`. */
struct journal_entry {
	uint64_t start_us;
	uint32_t more; /* 0: none */
	uint32_t next; /* in the list of free entries */
	/* The racks to which the write was sent. Nonzero only in the first slot of an entry that is
	 * in use. */
	uint32_t asked;
	uint32_t confirmed; /* the racks that have run the write */
	uint8_t first_rack;
	uint8_t proof; /* enum journal_proof, unless the file is damaged */
	uint8_t ends_key;
	uint8_t key_bytes;
	char key[JOURNAL_SLOT_BYTES - 28];
};

struct heal_journal;

/* `racks` identifies the set of racks, and is the same number in all proxies of these racks. On
 * failure, logs the reason and returns NULL. */
struct heal_journal *journal_open(const char *folder, uint64_t racks, const char *worker);
void journal_close(struct heal_journal *j);

/* Returns a new entry with this key, and with `asked` still 0. Returns NULL if the file is full. */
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
