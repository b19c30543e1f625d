/* transition.h - the rules for keys that change their server while a pool gets another ring.
 *
 * A transition has phases. The coordinator publishes each phase and waits until all proxies have
 * acknowledged it. Only a key whose server differs between the old and the new ring moves; all
 * other keys are routed as usual. tests/model/ has the protocol and its proofs.
 *
 * Threads:   plain data, which never changes once it is part of a topology.
 * Ownership: a topology or a state owns its transition.
 * Errors:    see settings.h.
 */
#ifndef TWINRING_COMMON_MODEL_POOL_TRANSITION_H
#define TWINRING_COMMON_MODEL_POOL_TRANSITION_H

#include "common/base/slice.h"
#include "common/model/document/settings.h"

struct pool_spec;

/* Each moving key has an owner, which decides its value, and a source, the other server, from which
 * the value may still be copied. */
enum phase {
	PHASE_STABLE,  /* owner: old ring; as without transition                     */
	PHASE_PREPARE, /* owner: old ring; new owners are checked, old copies deleted */
	PHASE_HOLD,    /* owner: new ring; writes wait                               */
	PHASE_DUAL,    /* owner: new ring; missing keys are copied from the source   */
	PHASE_DRAIN,   /* owner: new ring; deletes still go to the source, reads do not */
	PHASE_HOLD_R,  /* back to the old ring: owner: old ring, source: new ring    */
	PHASE_DUAL_R,
	PHASE_DRAIN_R,
	PHASE_MAX
};

enum { TRANSITION_SLICES = 16 };

/* How long a write waits for HOLD to end. */
enum {
	HOLD_PARK_SHORT_MS = 250, /* by default at least so long */
	HOLD_PARK_MAX_MS = 60000, /* the limit of the option */
};

/* The part of a transition that is in the pool's state and in the topology. */
struct transition_rules {
	enum phase phases[TRANSITION_SLICES]; /* of each sixteenth of the moving keys       */
	bool storage; /* nothing may be lost; else a cache, where misses are allowed  */
	bool promote; /* memcached: the targets have meta commands and cas            */
	/* Redis: a server has restarted, and may have keys again that had left it. */
	bool after_restart;
	char *mark;  /* Redis: imports are made under it; NULL or "": none           */
	char **lost; /* servers, by ring name, that are dead for good                */
	uint32_t lost_count;
	uint32_t hold_park_ms;	 /* a write waits so long for HOLD to end                        */
	uint64_t move_max_bytes; /* Redis: larger keys go in pieces of at most this size       */
};

/* A transition as a proxy knows it. */
struct transition {
	struct transition_rules rules;
	uint32_t lease_ms; /* a proxy without news from its agent stops after this time; 0: never */
	struct pool_spec *next; /* the pool as it is to become; owned                        */
};

extern const struct settings transition_rules_settings; /* struct transition_rules */
/* Without `after_restart` while that is false. */
json_t *transition_rules_to_json(const struct transition_rules *rules);

/* "hold-r"; NULL for a value that is no phase. */
const char *phase_name(enum phase p);
/* Is the owner the server of the new ring? */
static inline bool phase_is_forward(enum phase p)
{
	return p >= PHASE_HOLD && p <= PHASE_DRAIN;
}

/* The slice of a key, and its phase. `routed` is the part of it that the old ring hashes: see
 * hash_cut_apply(). */
uint8_t transition_slice(struct slice routed);
enum phase transition_phase(const struct transition_rules *t, struct slice routed);
/* All slices are in the same phase. */
bool transition_is_whole(const struct transition_rules *t);
void transition_set_phase(struct transition_rules *t, enum phase p);
bool transition_is_lost(const struct transition_rules *t, const char *server);

#endif
