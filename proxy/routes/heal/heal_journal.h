/* heal_journal.h - the keys of the writes in flight, in a file that outlives a crash of the proxy.
 *
 * A write also stays in it until all its hints are stored: heal_hints.c.
 *
 * The file is mapped, so a write costs no system call. Its worker locks it. A proxy that finds an
 * unlocked journal of the same racks creates hints from its entries. A journal from before the
 * host's last start may be out of date, and is not used.
 *
 * Threads:   the worker's own.
 * Ownership: healer.journal. The file is deleted with it, unless it still has entries.
 * Errors:    without a file, or with a full one, writes get no entry.
 */
#ifndef TWINRING_PROXY_ROUTES_HEAL_HEAL_JOURNAL_H
#define TWINRING_PROXY_ROUTES_HEAL_HEAL_JOURNAL_H

#include "common/base/slice.h"

enum { JOURNAL_SLOT_BYTES = 128 };

/* What the client was told. Release 0.4.0 reads every nonzero value as PROOF_WRITTEN. */
enum journal_proof {
	PROOF_NONE, /* nothing yet, or that nothing has happened */
	PROOF_WRITTEN,
	PROOF_CREATED, /* written, by a command that does nothing to a key that exists */
};

/* A slot of the file. The rest of a long key, and any further keys, continue in the slot `more`. */
struct journal_entry {
	uint64_t start_us;
	uint32_t more;	    /* 0: none */
	uint32_t next;	    /* in the list of free entries */
	uint32_t asked;	    /* racks; not 0 only in the first slot of a write in flight */
	uint32_t confirmed; /* racks */
	uint8_t first_rack;
	uint8_t proof; /* enum journal_proof, unless the file is damaged */
	uint8_t ends_key;
	uint8_t key_bytes;
	char key[JOURNAL_SLOT_BYTES - 28];
};

struct heal_journal;

/* `racks` identifies the set of racks, and is equal in all their proxies. NULL: the log says
 * why. */
struct heal_journal *journal_open(const char *folder, uint64_t racks, const char *worker);
void journal_close(struct heal_journal *j);

/* An entry with this key, and with `asked` 0. NULL: the file is full. */
struct journal_entry *journal_add(struct heal_journal *j, struct slice key);
void journal_add_key(struct heal_journal *j, struct journal_entry *e, struct slice key);
void journal_remove(struct heal_journal *j, struct journal_entry *e);

typedef void journal_key_fn(void *ctx, const struct journal_entry *e, struct slice key);

/* Call `fn` for each key in the bytes of a journal. They may be damaged. */
void journal_read(struct slice file, journal_key_fn *fn, void *ctx);
/* Call journal_read() for all journals that dead proxies have left beside `j`, and delete them. If
 * `fn` is NULL, they stay. False: there are none. */
bool journal_read_orphans(const struct heal_journal *j, journal_key_fn *fn, void *ctx);

#endif
