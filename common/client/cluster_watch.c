#include "common/client/cluster_watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/memory.h"
#include "common/client/cluster_signs.h"
#include "common/client/redis_role.h"
#include "common/client/replica_progress.h"
#include "common/client/server_conn.h"
#include "common/model/pool/server_set.h"
#include "common/proto/redis/redis_replies.h"

enum {
	HURRY_US = CLUSTER_HURRY_MS * 1000,
	ROUND_US = 1000000,
	/* After this time without an accepted answer, the watch is "lost" and asks the seeds
	 * again. */
	LOST_US = 3000000,
	/* Fast polling for a failover stops after this time, because the failover may never
	 * come. */
	HURRY_MAX_US = 60000000,
	/* A replica may serve reads while it lags by at most BEHIND_US. If its primary has failed,
	 * the limit is ORPHAN_US. */
	BEHIND_US = 3000000,
	ORPHAN_US = 15000000,
	/* How long other nodes may take to learn that an old primary is now a replica. */
	DEPOSED_US = 30000000,
	/* If our nodes are silent and the seeds lead to a different Cluster, wait this long before
	 * switching, because our nodes may just be stalled. */
	SILENT_US = 10000000,
	SPREAD_US = 5000000, /* the time for a change to reach all nodes */
	/* Read the map at least this often. Some changes do not show in the signs, such as a
	 * replica that switches to another primary. */
	MAP_AGE_US = 60000000,
	ASKED_WHEN_UNANSWERED = 4,
	ANSWER_MS = 2000,
	RETRY_MS = 500,
	ANSWER_BYTES_MAX = 64 << 20,
	WHY_BYTES = 200,
};

/* The connection to a node or to a seed, and what we know about that peer. */
struct node_link {
	struct node_link *next;
	struct cluster_watch *watch;
	char id[NODE_ID_CHARS + 1]; /* the node's id; "" for a seed */
	struct endpoint endpoint;
	struct server_conn *conn;
	bool is_asked, is_asked_role, needs_recheck;
	/* This is a seed whose answer was rejected. We reconnect, because the seed's DNS name may
	 * have several addresses, and the next one may give a usable answer. */
	bool is_unfit;
	bool is_foreign;	 /* a seed whose last answer came from a different Cluster */
	enum node_naming naming; /* for a seed: its cluster-preferred-endpoint-type */
	bool has_failed;	 /* the last connection or the last query has failed */
	uint64_t turn;		 /* the value of cluster_watch.turn at the last query */
	bool has_counted;	 /* `mapped_commands` is known */
	bool refuses_counts;	 /* it refuses INFO commandstats on this connection */
	struct cluster_signs signs;
	uint64_t mapped_commands; /* signs.commands when this node last reported its map */
	/* When we last learned that the node is a replica; 0: never. `successor` is the id of the
	 * primary that the node then replicated. */
	uint64_t deposed_us;
	char successor[NODE_ID_CHARS + 1];

	/* What the node has reported about itself. */
	struct cluster_move *moves;
	uint32_t move_count;
	char zone[RACK_BYTES_MAX + 1];
	struct redis_role role;
	/* When we sent the latest INFO, and when we sent the INFO from which `role` was read. */
	uint64_t role_asked_us, role_us;
	struct replica_progress progress;
};

struct cluster_watch {
	struct cluster_facts facts;
	struct io_loop *loop;
	void (*on_change)(void *ctx);
	void *ctx;
	struct server_set seeds, spares;
	struct server_login login;
	struct scratch login_text; /* to see whether `login` has changed */
	bool reads_replicas;

	struct node_link *links;
	enum node_naming naming;
	bool needs_seeds, has_news, needs_recheck;
	uint64_t turn;
	uint64_t answered_us, asked_us, round_us, told_us;
	uint64_t mapped_state; /* cluster_signs.state of the node that reported the map */
	uint64_t mapped_us;
	uint64_t unsettled_us;		 /* until this time, each poll reads the whole map */
	uint64_t failing_since_us;	 /* since when some primary is failing; 0: none is */
	char why[CLUSTER_TROUBLE_BYTES]; /* the last failure */
	struct io_timer step;
};

/* Connections must not be freed in their callbacks, so the rest of the work happens in a timer. */
static void watch_wake(struct cluster_watch *w)
{
	io_timer_set(&w->step, 0);
}

static struct node_link *link_of(const struct cluster_watch *w, const char *id)
{
	struct node_link *l = w->links;
	while (l != NULL && (l->id[0] == '\0' || strcmp(l->id, id) != 0)) l = l->next;
	return l;
}

static const struct cluster_node *node_of(const struct node_link *l)
{
	const struct cluster_map *map = l->watch->facts.map;
	return map != NULL && l->id[0] != '\0' ? cluster_map_node(map, l->id) : NULL;
}

static bool watch_is_lost(const struct cluster_watch *w)
{
	return w->facts.map == NULL || clock_now_us() - w->answered_us >= LOST_US;
}

static void watch_unsettle(struct cluster_watch *w, uint64_t for_us)
{
	if (clock_now_us() + for_us > w->unsettled_us) w->unsettled_us = clock_now_us() + for_us;
}

/* --- answers ------------------------------------------------------------------------------- */

static void link_fail(struct node_link *l, struct slice why)
{
	struct cluster_watch *w = l->watch;
	why = slice_trim_newline(why);
	snprintf(w->why, sizeof(w->why), "%.150s:%u: %.*s", l->endpoint.host, l->endpoint.port,
		 why.n < WHY_BYTES ? (int)why.n : WHY_BYTES, why.p);
	text_make_printable(w->why);
	w->has_news |= !l->has_failed;
	l->has_failed = true;
	l->is_unfit = l->id[0] == '\0' && server_conn_up(l->conn);
	watch_wake(w);
}

static bool maps_share_a_node(const struct cluster_map *a, const struct cluster_map *b)
{
	for (uint32_t i = 0; i < a->node_count; i++)
		if (cluster_map_node(b, a->nodes[i].id) != NULL) return true;
	return false;
}

/* True if the reporting node owns no slots, and its map `told` has fewer assigned slots than our
 * map `known`. The node has probably just joined, and has not heard from all other nodes yet. */
static bool is_new_and_behind(const struct cluster_map *told, const struct cluster_map *known)
{
	return told->nodes[told->reporter].slot_count == 0 &&
	       told->served_count < known->served_count;
}

/* True if the reporting node knows that a former primary is now a replica, but does not know yet
 * who took over its slots. */
static bool has_half_a_failover(const struct cluster_map *told, const struct cluster_map *known)
{
	for (uint32_t i = 0; i < told->node_count; i++) {
		const struct cluster_node *was = cluster_map_node(known, told->nodes[i].id);
		if (!told->nodes[i].is_primary && was != NULL && was->slot_count > 0 &&
		    told->owners[was->last_slot] == NO_NODE)
			return true;
	}
	return false;
}

/* True if the reporting node sees most of the primaries that have slots as failed. */
static bool is_of_minority(const struct cluster_map *map)
{
	uint32_t count = 0, failed_count = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		count += map->nodes[i].slot_count > 0;
		failed_count += map->nodes[i].slot_count > 0 && map->nodes[i].has_failed;
	}
	return 2 * failed_count > count;
}

/* True if the watch may switch to the different Cluster that some seeds now lead to. If our Cluster
 * was recreated, the watch should switch. If just one seed has moved to an unrelated Cluster, it
 * should not. To tell these cases apart, require that most seeds lead to a different Cluster. */
static bool watch_may_change_cluster(const struct cluster_watch *w)
{
	uint32_t foreign_count = 0;
	bool is_silent = false;
	for (const struct node_link *l = w->links; l != NULL; l = l->next) {
		foreign_count += l->is_foreign;
		is_silent |= l->id[0] != '\0' && (!l->has_failed || !server_conn_answers(l->conn));
	}
	return watch_is_lost(w) && 2 * foreign_count > w->seeds.count &&
	       (!is_silent || clock_now_us() - w->answered_us >= SILENT_US);
}

/* Returns why the reported map `told` must be rejected, or NULL to accept it. */
static const char *objection(struct node_link *l, const struct cluster_map *told)
{
	const struct cluster_watch *w = l->watch;
	const struct cluster_map *known = w->facts.map;
	const bool is_seed = l->id[0] == '\0';
	if (told->served_count == 0) return "it knows no slots; create the Cluster first";
	if (known == NULL) return NULL;
	const bool is_foreign = !maps_share_a_node(told, known);
	l->is_foreign = is_seed && is_foreign;
	if (is_foreign)
		return is_seed && watch_may_change_cluster(w) ? NULL
							      : "it belongs to another Cluster";
	if (watch_is_lost(w)) return NULL;
	if (is_of_minority(told) && !is_of_minority(known)) return "it reaches few other nodes";
	if (is_new_and_behind(told, known) || has_half_a_failover(told, known))
		return "it does not know all slots yet";
	return l->signs.epoch < w->facts.epoch ? "it knows an older epoch" : NULL;
}

static void add_move(struct cluster_map *map, const struct cluster_move *move)
{
	const uint16_t owner = map->owners[move->slot];
	if (owner == NO_NODE || strcmp(map->nodes[owner].id, move->from) != 0) return;
	uint32_t at = map->move_count;
	while (at > 0 && map->moves[at - 1].slot > move->slot) at--;
	if (at > 0 && map->moves[at - 1].slot == move->slot) return;
	map->moves = xreallocarray(map->moves, map->move_count + 1, sizeof(*map->moves));
	memmove(map->moves + at + 1, map->moves + at, (map->move_count - at) * sizeof(*move));
	map->moves[at] = *move;
	map->move_count++;
}

static const char *rack_of(const struct cluster_watch *w, const struct cluster_node *node,
			   const struct node_link *l)
{
	for (uint32_t i = 0; i < w->seeds.count; i++) {
		const struct server_spec *seed = &w->seeds.items[i];
		if (seed->rack != NULL && seed->endpoint.port == node->endpoint.port &&
		    cluster_node_has_host(node, seed->endpoint.host))
			return seed->rack;
	}
	return l != NULL && l->zone[0] != '\0' ? l->zone : NULL;
}

static bool is_readable(const struct cluster_node *node, const struct node_link *l)
{
	if (node->is_primary || node->has_failed || l == NULL || l->has_failed ||
	    l->progress.proven_us == 0)
		return false;
	const struct node_link *primary = link_of(l->watch, node->primary_id);
	const bool is_orphan = primary == NULL || primary->has_failed;
	return clock_now_us() - l->progress.proven_us < (is_orphan ? ORPHAN_US : BEHIND_US);
}

static void link_depose(struct node_link *l, const char *successor)
{
	l->deposed_us = clock_now_us();
	strlcpy(l->successor, successor, sizeof(l->successor));
}

/* Record which former primaries have become replicas. When a primary has lost all its slots, look
 * at their new owner:
 * - If the new owner was not a primary before, this was a failover. So the old owner is now a
 *   replica.
 * - If the new owner was a primary already, the old owner may still be a primary too. So wait until
 *   the old owner reports its own role. */
static void record_old_primaries(struct cluster_watch *w, const struct cluster_map *told)
{
	const struct cluster_node *reporter = &told->nodes[told->reporter];
	struct node_link *own = link_of(w, reporter->id);
	for (uint32_t i = 0; w->facts.map != NULL && i < told->node_count; i++) {
		const struct cluster_node *was = cluster_map_node(w->facts.map, told->nodes[i].id);
		struct node_link *l = link_of(w, told->nodes[i].id);
		if (was == NULL || l == NULL || was->slot_count == 0 ||
		    told->nodes[i].slot_count > 0 || told->owners[was->last_slot] == NO_NODE)
			continue;
		const char *heir_id = told->nodes[told->owners[was->last_slot]].id;
		const struct cluster_node *heir = cluster_map_node(w->facts.map, heir_id);
		if (heir == NULL || !heir->is_primary) link_depose(l, heir_id);
		l->needs_recheck = w->needs_recheck = true;
	}
	if (own != NULL && !reporter->is_primary) link_depose(own, reporter->primary_id);
	else if (own != NULL && reporter->slot_count == 0) own->deposed_us = 0;
}

/* For some seconds after a failover, other nodes list the old primary as a primary without slots.
 * Treat it as a replica. Otherwise its shard would have two primaries in the map, and both would
 * report the same keys and notifications. */
static void demote_old_primaries(struct cluster_watch *w, struct cluster_map *told)
{
	record_old_primaries(w, told);
	for (uint32_t i = 0; i < told->node_count; i++) {
		struct cluster_node *node = &told->nodes[i];
		const struct node_link *l = link_of(w, node->id);
		if (!node->is_primary || node->slot_count > 0 || node->has_failed || l == NULL ||
		    l->deposed_us == 0 || clock_now_us() - l->deposed_us >= DEPOSED_US)
			continue;
		node->is_primary = false;
		strlcpy(node->primary_id, l->successor, sizeof(node->primary_id));
	}
}

/* Add to the map what each node has reported about itself. */
static void watch_annotate(const struct cluster_watch *w)
{
	struct cluster_map *map = w->facts.map;
	map->move_count = 0;
	for (uint32_t i = 0; i < map->node_count; i++) {
		struct cluster_node *node = &map->nodes[i];
		const struct node_link *l = link_of(w, node->id);
		free(node->rack);
		node->rack = xstrdup(rack_of(w, node, l));
		node->is_readable = is_readable(node, l);
		node->is_silent = l != NULL && l->has_failed && !server_conn_answers(l->conn);
		/* If the target node of a move has failed, ignore what it last reported about the
		 * move. A failed node cannot report the end of the move, so the move would stay in
		 * the map forever. While the move lasts, the source node reports it too. */
		for (uint32_t k = 0; l != NULL && node->is_primary && k < l->move_count; k++)
			if (!l->has_failed || strcmp(l->moves[k].from, node->id) == 0)
				add_move(map, &l->moves[k]);
	}
}

/* A node that has restarted at a new address still lists itself under its old address. So in the
 * reported map `told`, replace the reporting node's address with the address that we know from
 * other nodes. */
static void keep_tellers_address(const struct node_link *l, struct cluster_map *told)
{
	struct cluster_node *reporter = &told->nodes[told->reporter];
	const struct cluster_map *map = l->watch->facts.map;
	const struct cluster_node *known = map != NULL ? cluster_map_node(map, reporter->id) : NULL;
	if (known == NULL || known->ip[0] == '\0' || (l->id[0] == '\0' && watch_is_lost(l->watch)))
		return;
	if (strcmp(reporter->endpoint.host, reporter->ip) == 0) {
		free(reporter->endpoint.host);
		reporter->endpoint.host = xstrdup(known->ip);
	}
	free(reporter->ip);
	reporter->ip = xstrdup(known->ip);
}

/* CLUSTER ADDSLOTS does not raise the epoch, so a node with the current epoch may not know a slot's
 * owner yet. If `told` lists a slot as unassigned, keep the owner that we know. That owner must
 * still be a working primary, and must not be the reporting node itself. */
static void keep_unreported_owners(const struct cluster_map *known, struct cluster_map *told)
{
	for (uint32_t slot = 0; known != NULL && slot < SLOT_COUNT; slot++) {
		if (told->owners[slot] != NO_NODE || known->owners[slot] == NO_NODE) continue;
		const struct cluster_node *owner =
		    cluster_map_node(told, known->nodes[known->owners[slot]].id);
		if (owner != NULL && owner != &told->nodes[told->reporter] && owner->is_primary &&
		    !owner->has_failed)
			cluster_map_give_slot(told, slot, (uint16_t)(owner - told->nodes));
	}
}

static void link_take_map(struct node_link *l, struct cluster_map *told)
{
	struct cluster_watch *w = l->watch;
	if (w->facts.map != NULL && l->signs.state != w->mapped_state) watch_unsettle(w, SPREAD_US);
	/* If the node's count of slot commands has changed since its last map, slots are being
	 * reassigned. The first count that we get from a node proves nothing, because those
	 * commands may have run long ago. */
	if (l->has_counted && l->signs.commands != l->mapped_commands) watch_unsettle(w, SPREAD_US);
	l->has_counted = true;
	keep_tellers_address(l, told);
	free(l->moves);
	l->moves = told->moves;
	l->move_count = told->move_count;
	told->moves = NULL;
	keep_unreported_owners(w->facts.map, told);
	demote_old_primaries(w, told);
	cluster_map_free(&w->facts.map);
	w->facts.map = told;
	w->facts.epoch = l->signs.epoch;
	w->facts.is_down = l->signs.is_down;
	w->mapped_state = l->signs.state;
	w->mapped_us = w->answered_us = clock_now_us();
	l->mapped_commands = l->signs.commands;
	w->needs_seeds &= l->id[0] == '\0';
	w->has_news = true;
	l->has_failed = false;
	watch_annotate(w);
	watch_wake(w);
}

static void on_slots(void *ctx, const struct server_answer *a)
{
	struct node_link *l = ctx;
	const bool has_told = a->why == NULL && resp_element(a->bytes, 0).n > 0;
	l->naming =
	    has_told && watch_is_lost(l->watch) ? cluster_naming_read(a->bytes) : l->watch->naming;
}

static void on_counts(void *ctx, const struct server_answer *a)
{
	struct node_link *l = ctx;
	if (a->why == NULL && !redis_must_ask_again(a->bytes) &&
	    !cluster_signs_read_commands(&l->signs, a->bytes))
		l->refuses_counts = true;
}

static void on_cluster_info(void *ctx, const struct server_answer *a)
{
	struct node_link *l = ctx;
	if (a->why == NULL) cluster_signs_read_state(&l->signs, a->bytes);
}

static void on_nodes(void *ctx, const struct server_answer *a)
{
	struct node_link *l = ctx;
	l->is_asked = false;
	if (a->why != NULL) return;
	if (resp_is_error(a->bytes)) {
		link_fail(l, a->bytes);
		return;
	}
	const enum node_naming naming = l->id[0] == '\0' ? l->naming : l->watch->naming;
	struct cluster_map *told = cluster_map_read(resp_text(a->bytes), l->endpoint.host, naming);
	const char *why = told != NULL ? objection(l, told) : "CLUSTER NODES cannot be read";
	if (why == NULL) {
		l->watch->naming = naming;
		link_take_map(l, told);
		return;
	}
	link_fail(l, slice_of(why));
	cluster_map_free(&told);
}

/* Handles the last reply to link_check(). */
static void on_signs(void *ctx, const struct server_answer *a)
{
	struct node_link *l = ctx;
	struct cluster_watch *w = l->watch;
	on_cluster_info(l, a);
	if (a->why == NULL && (l->has_failed || l->signs.state != w->mapped_state ||
			       l->signs.commands != l->mapped_commands)) {
		server_conn_command(l->conn, on_nodes, l, "CLUSTER", "NODES");
		return;
	}
	l->is_asked = false;
	if (a->why != NULL) return;
	l->has_counted = w->has_news = true;
	w->answered_us = clock_now_us();
	watch_wake(w);
}

/* Compare a replica's offset with its primary's. Only the offsets prove that the replica keeps up,
 * because a replication link can be connected but stalled. */
static void link_record_progress(struct node_link *l)
{
	const struct cluster_node *node = node_of(l);
	const struct node_link *primary = node != NULL ? link_of(l->watch, node->primary_id) : NULL;
	if (!l->role.is_replica || l->role.is_syncing) l->progress = (struct replica_progress){ 0 };
	else if (primary != NULL && primary->role.is_master &&
		 strcmp(primary->role.history, l->role.history) == 0)
		replica_progress_record(&l->progress, l->role.offset, primary->role.offset,
					primary->role_us);
}

static void on_role(void *ctx, const struct server_answer *a)
{
	struct node_link *l = ctx;
	struct redis_role role = { 0 };
	l->is_asked_role = false;
	if (a->why != NULL || resp_is_error(a->bytes)) return;
	const struct slice info = redis_info_text(a->bytes);
	redis_role_read(&role, info);
	if (!redis_info_copy(info, "availability_zone", l->zone, sizeof(l->zone)) ||
	    rack_name_fault(l->zone) != NULL)
		l->zone[0] = '\0';
	l->role = role;
	l->role_us = l->role_asked_us;
	link_record_progress(l);
	for (struct node_link *other = l->watch->links; role.is_master && other != NULL;
	     other = other->next)
		if (other != l && strcmp(other->role.history, role.history) == 0)
			link_record_progress(other);
	l->has_failed = false;
	l->watch->has_news = true;
	watch_wake(l->watch);
}

/* --- queries ------------------------------------------------------------------------------- */

static bool link_is_free(const struct node_link *l)
{
	return !l->is_asked && server_conn_up(l->conn);
}

static void link_begin_question(struct node_link *l)
{
	l->is_asked = true;
	l->turn = ++l->watch->turn;
	if (l->id[0] == '\0') server_conn_command(l->conn, on_slots, l, "CLUSTER", "SLOTS");
	else if (!l->refuses_counts)
		server_conn_command(l->conn, on_counts, l, "INFO", "commandstats");
}

/* Asks for the whole map. */
static void link_ask(struct node_link *l)
{
	link_begin_question(l);
	l->needs_recheck = false;
	server_conn_command(l->conn, on_cluster_info, l, "CLUSTER", "INFO");
	server_conn_command(l->conn, on_nodes, l, "CLUSTER", "NODES");
}

/* Asks for the signs, and for the map only if they show a change. */
static void link_check(struct node_link *l)
{
	link_begin_question(l);
	server_conn_command(l->conn, on_signs, l, "CLUSTER", "INFO");
}

static void link_ask_role(struct node_link *l)
{
	if (!l->watch->reads_replicas || l->id[0] == '\0' || l->is_asked_role ||
	    !server_conn_up(l->conn))
		return;
	l->is_asked_role = true;
	l->role_asked_us = clock_now_us();
	server_conn_command(l->conn, on_role, l, "INFO");
}

/* Returns the idle primary that was asked least recently. If no primary is idle, returns the idle
 * replica that was asked least recently. */
static struct node_link *watch_next_to_ask(const struct cluster_watch *w, bool only_rechecks)
{
	struct node_link *best[2] = { NULL, NULL };
	for (struct node_link *l = w->links; l != NULL; l = l->next) {
		const struct cluster_node *node = node_of(l);
		if (node == NULL || !link_is_free(l) || (only_rechecks && !l->needs_recheck))
			continue;
		struct node_link **of_role = &best[node->is_primary];
		if (*of_role == NULL || l->turn < (*of_role)->turn) *of_role = l;
	}
	return best[true] != NULL ? best[true] : best[false];
}

static void watch_ask_round(struct cluster_watch *w)
{
	const uint64_t now_us = clock_now_us();
	const bool wants_map = now_us < w->unsettled_us || now_us - w->mapped_us >= MAP_AGE_US;
	/* If answers are overdue, ask several nodes at once. If we asked only one node per round,
	 * and picked a few silent nodes in a row, LOST_US would pass although other nodes work. */
	const uint32_t count =
	    now_us - w->answered_us > ROUND_US * 3 / 2 ? ASKED_WHEN_UNANSWERED : 1;
	for (uint32_t i = 0; i < count && !watch_is_lost(w); i++) {
		struct node_link *l = watch_next_to_ask(w, false);
		if (l != NULL && (wants_map || l->refuses_counts)) link_ask(l);
		else if (l != NULL) link_check(l);
	}
	for (struct node_link *l = w->links; l != NULL; l = l->next) {
		const struct cluster_node *node = node_of(l);
		if (link_is_free(l) && (node == NULL || watch_is_lost(w))) link_ask(l);
		if (link_is_free(l) && l->move_count > 0 && l->refuses_counts) link_ask(l);
		if (link_is_free(l) && l->move_count > 0) link_check(l);
		if (node != NULL) link_ask_role(l);
	}
}

/* Poll two nodes. The first is a node that was passed to cluster_watch_recheck(), if any: a node
 * that has redirected a request knows the slot's new owner. The second node is needed because the
 * first may be dead although its connection still looks open. */
static void watch_ask_in_hurry(const struct cluster_watch *w)
{
	struct node_link *l = watch_next_to_ask(w, true);
	if (l != NULL) link_ask(l);
	l = watch_next_to_ask(w, false);
	if (l != NULL && w->needs_recheck) link_ask(l);
	else if (l != NULL) link_check(l);
	for (l = w->links; l != NULL && w->facts.map == NULL; l = l->next)
		if (link_is_free(l)) link_ask(l);
}

/* --- connections --------------------------------------------------------------------------- */

static void on_up(void *ctx)
{
	struct node_link *l = ctx;
	/* The node may have restarted. */
	l->role = (struct redis_role){ 0 };
	l->progress = (struct replica_progress){ 0 };
	l->refuses_counts = false;
	if (l->has_failed) watch_unsettle(l->watch, SPREAD_US);
	link_ask_role(l);
	if (l->id[0] == '\0' || l->watch->needs_seeds) link_ask(l);
}

static void on_down(void *ctx, const char *why)
{
	const struct node_link *l = ctx;
	/* For a while, read the whole map at each poll. The other nodes take up to
	 * cluster-node-timeout to mark this node as failed, or to learn its new address. */
	if (l->id[0] != '\0' && !l->has_failed) watch_unsettle(l->watch, HURRY_MAX_US);
	if (!l->is_unfit) link_fail(ctx, slice_of(why));
}

static void link_new(struct cluster_watch *w, const char *id, const struct endpoint *endpoint)
{
	static const struct server_conn_events events = { .on_up = on_up, .on_down = on_down };
	const struct server_peer peer = { .endpoint = *endpoint,
					  .protocol = PROTOCOL_REDIS,
					  .login = w->login,
					  .timeout_ms = ANSWER_MS,
					  .answer_max = ANSWER_BYTES_MAX,
					  .retry_ms = RETRY_MS,
					  .takes_turns = id[0] == '\0' };
	struct node_link *l = xcalloc(1, sizeof(*l));
	strlcpy(l->id, id, sizeof(l->id));
	l->watch = w;
	l->endpoint = endpoint_copy(endpoint);
	l->conn = server_conn_new(w->loop, &peer, &events, l);
	l->next = w->links;
	w->links = l;
}

static void link_free(struct node_link **at)
{
	struct node_link *l = *at;
	*at = l->next;
	server_conn_free(&l->conn);
	endpoint_fini(&l->endpoint);
	free(l->moves);
	free(l);
}

/* Keep one link for each node of the map, and one for each seed while seeds are needed. */
static void watch_follow_map(struct cluster_watch *w)
{
	const struct cluster_map *map = w->facts.map;
	bool has_seeds = false;
	w->needs_seeds |= watch_is_lost(w);
	for (struct node_link **at = &w->links; *at != NULL;) {
		const struct cluster_node *node = node_of(*at);
		const bool is_seed = (*at)->id[0] == '\0';
		has_seeds |= is_seed;
		if (is_seed ? w->needs_seeds
			    : node != NULL && endpoint_equal(&node->endpoint, &(*at)->endpoint))
			at = &(*at)->next;
		else link_free(at);
	}
	for (uint32_t i = 0; w->needs_seeds && !has_seeds && i < w->seeds.count; i++)
		link_new(w, "", &w->seeds.items[i].endpoint);
	for (uint32_t i = 0; map != NULL && i < map->node_count; i++)
		if (link_of(w, map->nodes[i].id) == NULL)
			link_new(w, map->nodes[i].id, &map->nodes[i].endpoint);
}

static void watch_leave_unfit_seeds(const struct cluster_watch *w)
{
	for (struct node_link *l = w->links; l != NULL; l = l->next) {
		if (l->is_unfit) server_conn_break(l->conn, "of no use");
		l->is_unfit = false;
	}
}

/* --- time ---------------------------------------------------------------------------------- */

static bool watch_expects_failover(struct cluster_watch *w, uint64_t now_us)
{
	bool is_failing = false;
	for (const struct node_link *l = w->links; l != NULL; l = l->next) {
		const struct cluster_node *node = node_of(l);
		is_failing |= node != NULL && node->slot_count > 0 &&
			      (node->has_failed || (l->has_failed && !server_conn_up(l->conn)));
	}
	if (!is_failing) w->failing_since_us = 0;
	else if (w->failing_since_us == 0) w->failing_since_us = now_us;
	return is_failing && now_us - w->failing_since_us < HURRY_MAX_US;
}

static void watch_sum_up(struct cluster_watch *w)
{
	struct cluster_facts *facts = &w->facts;
	bool all_have_failed = true;
	/* A seed may answer, but report node addresses that we cannot reach. */
	bool reaches_no_node = facts->map != NULL && w->needs_seeds;
	for (const struct node_link *l = w->links; l != NULL; l = l->next) {
		all_have_failed &= l->has_failed;
		reaches_no_node &= l->id[0] == '\0' || l->has_failed;
	}
	if (all_have_failed && facts->map == NULL && w->spares.count > 0) {
		for (uint32_t i = 0; i < w->spares.count; i++)
			link_new(w, "", &w->spares.items[i].endpoint);
		server_set_fini(&w->spares);
		w->spares = (struct server_set){ 0 };
		return;
	}
	facts->is_settled |= facts->map != NULL || all_have_failed;
	const bool has_trouble = (watch_is_lost(w) && all_have_failed) || reaches_no_node;
	w->has_news |= has_trouble != (facts->trouble[0] != '\0');
	strlcpy(facts->trouble, has_trouble ? w->why : "", sizeof(facts->trouble));
}

static void on_step(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct cluster_watch *w = owner;
	const uint64_t now_us = clock_now_us();
	watch_follow_map(w);
	watch_leave_unfit_seeds(w);
	watch_sum_up(w);
	const bool hurries = watch_expects_failover(w, now_us) || w->needs_recheck;
	if (hurries && now_us >= w->asked_us + HURRY_US) {
		w->asked_us = now_us;
		watch_ask_in_hurry(w);
		w->needs_recheck = false;
	}
	if (now_us >= w->round_us) {
		w->round_us = now_us + ROUND_US;
		watch_ask_round(w);
	}
	const bool tells = w->has_news && now_us >= w->told_us + HURRY_US;
	uint64_t next_us = w->round_us;
	if (hurries && w->asked_us + HURRY_US < next_us) next_us = w->asked_us + HURRY_US;
	if (w->has_news && !tells && w->told_us + HURRY_US < next_us)
		next_us = w->told_us + HURRY_US;
	io_timer_set(&w->step, next_us > now_us ? next_us - now_us : 0);
	if (!tells) return;
	w->has_news = false;
	w->told_us = now_us;
	if (w->facts.map != NULL) watch_annotate(w);
	w->on_change(w->ctx);
}

/* --- lifecycle ----------------------------------------------------------------------------- */

static bool pool_has_seed(const struct pool_spec *pool, const struct endpoint *seed)
{
	for (uint32_t i = 0; i < pool->server_count; i++)
		if (endpoint_equal(&pool->servers[i].endpoint, seed)) return true;
	return false;
}

static bool watch_has_node(const struct cluster_watch *w, const struct endpoint *seed)
{
	const struct cluster_map *map = w->facts.map;
	for (uint32_t i = 0; map != NULL && i < map->node_count; i++)
		if (map->nodes[i].endpoint.port == seed->port &&
		    cluster_node_has_host(&map->nodes[i], seed->host))
			return true;
	return false;
}

static void watch_configure(struct cluster_watch *w, const struct pool_spec *pool)
{
	const struct server_login login = server_login_of(pool, &pool->servers[0]);
	const char *const words[] = { login.user, login.password, login.password_file,
				      login.password_env };
	const bool reads_replicas = pool->reads == READS_NEAR || pool->reads == READS_REPLICAS;
	struct scratch text = { 0 };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		scratch_printf(&text, "%s\n", words[i] != NULL ? words[i] : "");
	tls_spec_put(&pool->tls, &text);
	if (!slice_eq(scratch_slice(&text), scratch_slice(&w->login_text)) ||
	    !server_set_equal(w->seeds, server_set_of(pool)) ||
	    reads_replicas != w->reads_replicas) {
		while (w->links != NULL) link_free(&w->links);
		w->round_us = 0;
	}
	scratch_fini(&w->login_text);
	w->login_text = text;
	server_login_copy(&w->login, &login);
	server_set_fini(&w->seeds);
	w->seeds = server_set_copy(server_set_of(pool));
	w->reads_replicas = reads_replicas;
	w->has_news = true;
	watch_wake(w);
}

struct cluster_watch *cluster_watch_new(struct io_loop *loop, const struct pool_spec *pool,
					void (*on_change)(void *ctx), void *ctx)
{
	struct cluster_watch *w = xcalloc(1, sizeof(*w));
	w->loop = loop;
	w->on_change = on_change;
	w->ctx = ctx;
	io_timer_init(&w->step, loop, on_step, w);
	watch_configure(w, pool);
	w->has_news = false;
	return w;
}

bool cluster_watch_update(struct cluster_watch *w, const struct pool_spec *pool)
{
	/* The pool still means the same Cluster if it keeps all its old seeds, or if one of its
	 * seeds is a node in our map. It is not enough that the pool keeps one old seed: we may
	 * have got our map from the other seeds, and the kept seed may belong to a different
	 * Cluster. */
	bool is_same = true;
	for (uint32_t i = 0; i < w->seeds.count; i++)
		is_same &= pool_has_seed(pool, &w->seeds.items[i].endpoint);
	for (uint32_t i = 0; i < pool->server_count; i++)
		is_same |= watch_has_node(w, &pool->servers[i].endpoint);
	if (is_same) watch_configure(w, pool);
	return is_same;
}

void cluster_watch_add_spare(struct cluster_watch *w, const char *host, uint16_t port)
{
	server_set_add(&w->spares, host, port);
}

bool cluster_watch_has_seed_node(const struct cluster_watch *w)
{
	for (uint32_t i = 0; i < w->seeds.count; i++)
		if (watch_has_node(w, &w->seeds.items[i].endpoint)) return true;
	return false;
}

void cluster_watch_recheck(struct cluster_watch *w, const char *node_id)
{
	struct node_link *l = link_of(w, node_id);
	if (l != NULL) l->needs_recheck = true;
	w->needs_recheck = true;
	watch_wake(w);
}

const struct cluster_facts *cluster_watch_facts(const struct cluster_watch *w)
{
	return &w->facts;
}

bool cluster_watch_reaches(const struct cluster_watch *w, const char *node_id)
{
	const struct node_link *l = link_of(w, node_id);
	return l != NULL && server_conn_up(l->conn);
}

void cluster_watch_free(struct cluster_watch **watch)
{
	struct cluster_watch *w = *watch;
	if (w == NULL) return;
	while (w->links != NULL) link_free(&w->links);
	io_timer_stop(&w->step);
	cluster_map_free(&w->facts.map);
	server_set_fini(&w->seeds);
	server_set_fini(&w->spares);
	server_login_copy(&w->login, NULL);
	scratch_fini(&w->login_text);
	free(w);
	*watch = NULL;
}
