#include "common/client/sentinel_choice.h"

#include <string.h>
#include <xxhash.h>

/* A group of Sentinels that name the same master. */
struct agreement {
	const struct sentinel_probe *best; /* the member with the highest epoch; NULL: none */
	uint32_t members;		   /* a bit for each Sentinel of the group */
	uint32_t count;
};

static uint32_t hash_of(const struct endpoint *master)
{
	return (uint32_t)XXH3_64bits_withSeed(master->host, strlen(master->host), master->port);
}

static bool names(const struct sentinel_probe *sentinel, const struct endpoint *master)
{
	return sentinel->master.host != NULL && master->host != NULL &&
	       endpoint_equal(&sentinel->master, master);
}

static bool is_former(const struct sentinel_choice *c, const struct endpoint *master)
{
	for (uint32_t i = 0; i < FORMER_MASTERS_MAX; i++)
		if (c->former[i] == hash_of(master)) return true;
	return false;
}

void sentinel_choice_set(struct sentinel_choice *c, const struct endpoint *master, uint64_t epoch)
{
	c->epoch = epoch;
	if (c->master.host != NULL && endpoint_equal(&c->master, master)) return;
	if (c->master.host != NULL) {
		memmove(c->former + 1, c->former, sizeof(c->former) - sizeof(*c->former));
		c->former[0] = hash_of(&c->master);
	}
	endpoint_fini(&c->master);
	c->master = endpoint_copy(master);
}

static void follow_highest_epoch(struct sentinel_choice *c, const struct sentinel_probe *sentinels,
				 uint32_t count, enum master_state state)
{
	const struct sentinel_probe *best = NULL;
	for (uint32_t i = 0; i < count; i++) {
		const struct sentinel_probe *one = &sentinels[i];
		if (names(one, &c->master) && one->epoch == c->epoch) c->outvoted &= ~(1U << i);
		if (one->master.host == NULL || (c->outvoted & 1U << i) != 0) continue;
		if (best == NULL || one->epoch > best->epoch ||
		    (one->epoch == best->epoch && names(one, &c->master)))
			best = one;
	}
	if (best == NULL || best->epoch < c->epoch) return;
	/* A single Sentinel needs a higher epoch than ours to make us leave a working master. */
	if (best->epoch > c->epoch || (state != MASTER_WORKS && !is_former(c, &best->master)))
		sentinel_choice_set(c, &best->master, best->epoch);
}

static struct agreement find_majority(const struct sentinel_probe *sentinels, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		struct agreement a = { 0 };
		for (uint32_t k = i; k < count; k++) {
			if (!names(&sentinels[k], &sentinels[i].master)) continue;
			if (a.best == NULL || sentinels[k].epoch > a.best->epoch)
				a.best = &sentinels[k];
			a.members |= 1U << k;
			a.count++;
		}
		if (2 * a.count > count) return a;
	}
	return (struct agreement){ 0 };
}

/* True if some Sentinel still reports our master and our epoch. */
static bool is_backed(const struct sentinel_choice *c, const struct sentinel_probe *sentinels,
		      uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (names(&sentinels[i], &c->master) && sentinels[i].epoch == c->epoch) return true;
	return false;
}

/* How long the majority `most` must agree before we follow it. UINT64_MAX means never. */
static uint64_t patience_ms(const struct sentinel_choice *c, const struct sentinel_probe *sentinels,
			    uint32_t count, const struct agreement *most, enum master_state state)
{
	if (most->best == NULL) return UINT64_MAX;
	const bool is_ours = names(most->best, &c->master);
	if (is_ours && most->best->epoch == c->epoch) return UINT64_MAX;
	if (most->count < count)
		return state == MASTER_WORKS && is_backed(c, sentinels, count)
			   ? UINT64_MAX
			   : SENTINELS_MOST_AGREE_MS;
	if (is_ours || most->best->epoch >= c->epoch || state == MASTER_IS_REPLICA) return 0;
	return count == 1 && is_former(c, &most->best->master) ? UINT64_MAX
							       : SENTINELS_ALL_AGREE_MS;
}

void sentinel_choice_hear(struct sentinel_choice *c, const struct sentinel_probe *sentinels,
			  uint32_t count, enum master_state state, uint64_t now_us)
{
	const uint32_t before = c->master.host != NULL ? hash_of(&c->master) : 0;
	follow_highest_epoch(c, sentinels, count, state);
	if (c->master.host == NULL) return;
	/* If follow_highest_epoch() has just chosen another master, `state` still describes the old
	 * one. `wait_ms` depends on `state`, so ignore the majority until the next round. */
	const bool has_moved = hash_of(&c->master) != before;
	const struct agreement most = find_majority(sentinels, count);
	const uint64_t wait_ms = patience_ms(c, sentinels, count, &most, state);
	if (has_moved || most.best == NULL || wait_ms == UINT64_MAX) {
		c->rival_us = 0;
		return;
	}
	if (c->rival_us == 0 || c->rival != hash_of(&most.best->master)) c->rival_us = now_us;
	c->rival = hash_of(&most.best->master);
	if (now_us - c->rival_us < wait_ms * 1000) return;
	sentinel_choice_set(c, &most.best->master, most.best->epoch);
	c->outvoted = ((1U << count) - 1) & ~most.members;
	c->rival_us = 0;
}

void sentinel_choice_save(const struct sentinel_choice *c, json_t *memory)
{
	json_t *former = json_array();
	for (uint32_t i = 0; i < FORMER_MASTERS_MAX && c->former[i] != 0; i++)
		json_array_append_new(former, json_integer(c->former[i]));
	json_object_set_new(memory, "former", former);
	json_object_set_new(memory, "outvoted", json_integer(c->outvoted));
}

void sentinel_choice_recall(struct sentinel_choice *c, const json_t *memory)
{
	const json_t *former = json_object_get(memory, "former");
	for (uint32_t i = 0; i < FORMER_MASTERS_MAX; i++)
		c->former[i] = (uint32_t)json_integer_value(json_array_get(former, i));
	c->outvoted = (uint32_t)json_integer_value(json_object_get(memory, "outvoted"));
}

void sentinel_choice_fini(struct sentinel_choice *c)
{
	endpoint_fini(&c->master);
	*c = (struct sentinel_choice){ 0 };
}
