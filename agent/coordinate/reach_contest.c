#include "agent/coordinate/reach_contest.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/server/reach_round.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"

#define QUESTIONS "lock/unreached"
#define ANSWERS	  "lock/reach"

enum {
	ROUND_EVERY_US = 1500000,
	/* The least time between two resignations, so that a flapping network does not keep moving
	 * the leadership. */
	YIELD_AGAIN_US = 5000000,
	/* In a large fleet, read only a sample of the answers. That is enough, because hosts in the
	 * same rack give the same answer. */
	ANSWERS_READ_MAX = 32,
};

struct reach_contest {
	struct reach_home home;
	struct mirror *mirror;
	struct reach_round *round; /* NULL while no probes are in flight */
	/* This agent's role at the last reach_contest_run(). When the role changes, the agent
	 * aborts its round, and deletes its question or answer. */
	bool is_coordinator;
	bool has_answer;      /* we have written an answer */
	uint32_t rival_count; /* the highest answer of another agent when the round began */
	uint64_t began_us, yielded_us;
};

/* --- the nodes ----------------------------------------------------------------------------- */

/* Write our node in `dir`, and take ownership of `doc`. If `doc` is NULL, delete the node. */
static void publish(const struct reach_contest *c, const char *dir, json_t *doc)
{
	char path[STORE_PATH_MAX];
	snprintf(path, sizeof(path), "%s/%.255s", dir, c->home.agent_id);
	if (!doc) {
		if (keeper_wants(c->home.keeper, path)) keeper_unset(c->home.keeper, path);
		return;
	}
	char *text = json_text_take(doc, JSON_COMPACT | JSON_SORT_KEYS);
	keeper_set(c->home.keeper, path, slice_of(text), true);
	free(text);
}

/* Returns a new reference to the content of the node of `agent` in `dir`. Returns NULL if the node
 * cannot be read, or if it is our own. */
static json_t *read_node(const struct reach_contest *c, const char *dir, const char *agent)
{
	char path[STORE_PATH_MAX];
	if (strcmp(agent, c->home.agent_id) == 0) return NULL;
	snprintf(path, sizeof(path), "%s/%.255s", dir, agent);
	const struct mirror_node *node = mirror_data(c->mirror, path);
	return node->state == MIRROR_OK ? json_loadb(node->data.p, node->data.n, 0, NULL) : NULL;
}

/* Returns the servers that the coordinator cannot reach, as a new reference to {POOL: {SERVER:
 * true}}. */
static json_t *read_question(const struct reach_contest *c)
{
	const struct mirror_node *list = mirror_list(c->mirror, QUESTIONS);
	json_t *named = json_object();
	for (uint32_t i = 0; i < list->count; i++) {
		json_t *doc = read_node(c, QUESTIONS, list->names[i]);
		json_object_update(named, json_object_get(doc, "servers"));
		json_decref(doc);
	}
	return named;
}

/* The most servers that another agent reaches; 0: nobody has answered. */
static uint32_t read_best_answer(const struct reach_contest *c)
{
	const struct mirror_node *list = mirror_list(c->mirror, ANSWERS);
	json_int_t best = 0;
	for (uint32_t i = 0; i < list->count; i += list->count / ANSWERS_READ_MAX + 1) {
		json_t *doc = read_node(c, ANSWERS, list->names[i]);
		const json_int_t count = json_integer_value(json_object_get(doc, "servers"));
		if (count > best && count <= UINT32_MAX) best = count;
		json_decref(doc);
	}
	return (uint32_t)best;
}

static void withdraw(struct reach_contest *c)
{
	reach_round_free(&c->round);
	publish(c, QUESTIONS, NULL);
	publish(c, ANSWERS, NULL);
	c->has_answer = false;
	c->began_us = 0;
}

/* --- rounds -------------------------------------------------------------------------------- */

static void judge_as_coordinator(struct reach_contest *c, const struct reach_result *r)
{
	const bool has_missed = json_object_size(r->missed) > 0;
	const uint64_t now_us = clock_now_us();
	publish(c, QUESTIONS, has_missed ? json_pack("{s:O}", "servers", r->missed) : NULL);
	/* Resign only if the higher answer existed before our own probes began. A later answer
	 * proves nothing: a server may have been down during our probes, and have come back before
	 * the other agent probed it. */
	if (!has_missed || c->rival_count <= r->reached_count ||
	    read_best_answer(c) <= r->reached_count ||
	    (c->yielded_us != 0 && now_us - c->yielded_us < YIELD_AGAIN_US))
		return;
	log_warn("this coordinator reaches %u servers that it needs, and another agent %u: giving "
		 "up leadership",
		 r->reached_count, c->rival_count);
	c->yielded_us = now_us;
	election_stand_back(c->home.election);
}

static void answer(struct reach_contest *c, const struct reach_result *r)
{
	c->has_answer = r->named_reached_count > 0;
	if (!c->has_answer) publish(c, ANSWERS, NULL);
	else if (r->scope == REACH_ALL)
		publish(c, ANSWERS, json_pack("{s:I}", "servers", (json_int_t)r->reached_count));
	else c->began_us = 0; /* begin the next round at once, to count all servers */
}

static void on_round(void *ctx, const struct reach_result *r)
{
	struct reach_contest *c = ctx;
	if (c->is_coordinator) judge_as_coordinator(c, r);
	else answer(c, r);
	reach_round_free(&c->round);
	reach_contest_run(c);
}

static void begin_round(struct reach_contest *c, const json_t *named)
{
	const uint32_t rival_count = c->is_coordinator ? read_best_answer(c) : 0;
	const uint64_t now_us = clock_now_us();
	const bool is_due = c->began_us == 0 || now_us - c->began_us >= ROUND_EVERY_US ||
			    (rival_count > 0 && c->rival_count == 0);
	if (c->round || !is_due) return;
	c->began_us = now_us;
	c->rival_count = rival_count;
	c->round = reach_round_start(c->home.loop, *c->home.topology, named,
				     rival_count > 0 || c->has_answer ? REACH_ALL : REACH_NAMED,
				     on_round, c);
}

void reach_contest_run(struct reach_contest *c)
{
	const bool is_coordinator = election_won(c->home.election);
	if (is_coordinator != c->is_coordinator) withdraw(c);
	c->is_coordinator = is_coordinator;
	mirror_mark(c->mirror);
	json_t *named =
	    is_coordinator ? coordinator_unreached(c->home.coordinator) : read_question(c);
	if (json_object_size(named) > 0 && *c->home.topology) begin_round(c, named);
	else if (c->began_us != 0 || c->has_answer) withdraw(c);
	json_decref(named);
	mirror_sweep(c->mirror);
}

/* --- life ---------------------------------------------------------------------------------- */

static void on_mirror(void *ctx)
{
	reach_contest_run(ctx);
}

struct reach_contest *reach_contest_new(const struct reach_home *home)
{
	struct reach_contest *c = xcalloc(1, sizeof(*c));
	c->home = *home;
	c->mirror = mirror_new(home->loop, home->store, on_mirror, c);
	return c;
}

void reach_contest_changed(struct reach_contest *c, const char *path)
{
	mirror_changed(c->mirror, path);
}

void reach_contest_free(struct reach_contest **contest)
{
	struct reach_contest *c = *contest;
	if (!c) return;
	reach_round_free(&c->round);
	mirror_free(&c->mirror);
	free(c);
	*contest = NULL;
}
