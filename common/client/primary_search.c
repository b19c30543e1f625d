#include "common/client/primary_search.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/client/replica_progress.h"
#include "common/client/sentinel_choice.h"
#include "common/model/pool/replication.h"

enum {
	TIMEOUT_MS = 1000, /* the timeout for an answer, unless `connect_timeout_ms` is longer */
	ANSWER_MAX = 65536,
	RECHECK_US = 2000000, /* how long the search polls fast after a failure */
	IN_SYNC_US = 3000000, /* a replica is in sync if it lags by at most this time */
	/* While no primary answers, a replica may lag by this time instead of IN_SYNC_US. The
	 * longer limit keeps the replica readable until a promotion is done. */
	ORPHAN_US = 15000000,
	LOOKUP_US = 500000, /* the pause between two lookups of a name, while polling fast */
};

/* A host and port. The search asks each IP address that the host resolves to. */
struct search_source {
	struct replica_spec spec;
	uint32_t name; /* the host's id in the resolver; 0: this source is not in use */
	struct address_list listed;
};

struct tracked_instance {
	struct found_instance found; /* must be first */
	bool is_listed;
	struct replica_progress progress;
	/* A hash of the instance's run_id and replication id. When the hash changes, `progress` is
	 * reset. */
	uint64_t stream;
};

struct primary_search {
	struct search_options options;
	struct resolver *own_resolver;
	struct search_result result;
	struct found_instance *instances, *primary;
	bool is_isolated; /* `primary` may have been replaced, so result.primary is NULL */
	bool is_cut_off;  /* see primary_search_hear_agent() */
	/* The primary that the tree named last: its run_id, and the term in which it took over. */
	char tree_process[LABEL_PROCESS_MAX];
	uint64_t tree_since;

	char *cluster, *pool, *server;
	enum promoted_by promoted_by;
	struct server_login login;
	uint32_t timeout_ms;
	/* Hashes of the settings with which the connections were opened. A change causes a
	 * reconnect. */
	uint64_t login_hash, sentinel_hash;

	struct search_source sources[INSTANCES_MAX];
	uint32_t source_count;
	struct search_source named; /* the master that the Sentinels name */
	struct sentinel_probe *sentinels;
	uint32_t sentinel_count;
	struct sentinel_choice choice;

	struct net_addr last_primary;	 /* its `len` is 0 if there never was a primary */
	char history[LABEL_PROCESS_MAX]; /* that primary's replication id */
	uint64_t began_us, asked_us, hurry_until_us;
	/* The last time at which some instance was alive, or its first probe had not finished yet;
	 * see is_lost(). */
	uint64_t alive_us;
	uint64_t told; /* hash of the result at the last on_change */
	struct io_timer tick, judge;
};

static struct tracked_instance *tracked_of(struct found_instance *found)
{
	return (struct tracked_instance *)found;
}

const char *found_role_name(enum found_role role)
{
	static const char *const names[] = { [FOUND_AWAY] = "away",
					     [FOUND_SYNCING] = "syncing",
					     [FOUND_REPLICA] = "replica",
					     [FOUND_PRIMARY] = "primary" };
	return names[role];
}

static bool is_coordinated(const struct primary_search *s)
{
	return s->promoted_by == PROMOTED_BY_AGENT || s->promoted_by == PROMOTED_BY_OPERATOR;
}

static bool has_answering_primary(const struct primary_search *s)
{
	return s->primary != NULL && s->primary->probe.is_answering;
}

/* --- the addresses ------------------------------------------------------------------------- */

static void on_news(void *ctx, bool has_lost_connection)
{
	struct primary_search *s = ctx;
	if (has_lost_connection) primary_search_recheck(s);
	if (!io_timer_armed(&s->judge)) io_timer_set(&s->judge, 0);
}

static struct replica_spec spec_copy(const struct replica_spec *from)
{
	return (struct replica_spec){ endpoint_copy(&from->endpoint), xstrdup(from->rack) };
}

static struct search_source source_new(const struct primary_search *s,
				       const struct replica_spec *spec)
{
	return (struct search_source){ .spec = spec_copy(spec),
				       .name =
					   resolver_watch(s->options.resolver, spec->endpoint.host,
							  spec->endpoint.port) };
}

static void source_fini(const struct primary_search *s, struct search_source *source)
{
	if (source->name != 0) resolver_unwatch(s->options.resolver, source->name);
	replica_spec_fini(&source->spec);
	source->name = 0;
}

static void instance_connect(struct primary_search *s, struct found_instance *c)
{
	const struct address_list one = { .count = 1, .items = { c->addr } };
	const struct server_peer peer = { .addresses = &one,
					  .endpoint = c->spec.endpoint,
					  .protocol = PROTOCOL_REDIS,
					  .login = s->login,
					  .timeout_ms = s->timeout_ms,
					  .answer_max = ANSWER_MAX };
	replica_probe_open(&c->probe, s->options.loop, &peer, is_coordinated(s), on_news, s);
}

static void instance_free(struct found_instance *c)
{
	replica_probe_fini(&c->probe);
	replica_spec_fini(&c->spec);
	free(c);
}

/* Find or create the instance for `addr`. If several sources resolve to that address, the instance
 * takes its host name and its rack from the first of them. */
static void list_address(struct primary_search *s, const struct search_source *source,
			 const struct net_addr *addr)
{
	struct found_instance **link = &s->instances;
	while (*link != NULL && !net_addr_equal(&(*link)->addr, addr)) link = &(*link)->next;
	if (*link == NULL) *link = xcalloc(1, sizeof(struct tracked_instance));
	struct found_instance *c = *link;
	if (tracked_of(c)->is_listed) return;
	const bool is_new =
	    c->addr.len == 0 || !endpoint_equal(&c->spec.endpoint, &source->spec.endpoint);
	tracked_of(c)->is_listed = true;
	c->addr = *addr;
	replica_spec_fini(&c->spec);
	c->spec = spec_copy(&source->spec);
	if (is_new) instance_connect(s, c);
}

/* Returns the source's previous addresses to which we are still connected. If DNS loses all
 * addresses of the source's name, the search keeps using these. */
static struct address_list connected_addresses(const struct primary_search *s,
					       const struct search_source *source)
{
	struct address_list connected = { 0 };
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next)
		if (address_list_has(&source->listed, &c->addr) && server_conn_up(c->probe.conn))
			address_list_add(&connected, &c->addr);
	return connected;
}

/* Add the source's addresses to the instances. Returns false while the first lookup of its name is
 * still running. */
static bool list_source(struct primary_search *s, struct search_source *source)
{
	if (source->name == 0) return true;
	const struct resolver_answer answer = *resolver_answer(s->options.resolver, source->name);
	source->listed =
	    answer.addresses.count > 0 ? answer.addresses : connected_addresses(s, source);
	for (uint32_t i = 0; i < source->listed.count; i++)
		list_address(s, source, &source->listed.items[i]);
	return answer.addresses.count > 0 || answer.asked_us != 0;
}

/* Keep one instance for each address of the sources. False: some name is still being looked up. */
static bool list_instances(struct primary_search *s)
{
	bool is_complete = true;
	for (struct found_instance *c = s->instances; c != NULL; c = c->next)
		tracked_of(c)->is_listed = false;
	for (uint32_t i = 0; i < s->source_count; i++)
		is_complete &= list_source(s, &s->sources[i]);
	is_complete &= list_source(s, &s->named);
	for (struct found_instance **link = &s->instances; *link != NULL;) {
		struct found_instance *c = *link;
		if (tracked_of(c)->is_listed) {
			link = &c->next;
			continue;
		}
		*link = c->next;
		if (s->primary == c) s->primary = NULL;
		instance_free(c);
	}
	s->result.instances = s->instances;
	s->result.primary = s->is_isolated ? NULL : s->primary;
	return is_complete;
}

/* --- who is the primary -------------------------------------------------------------------- */

#define NO_PRIMARY(s, ...) snprintf((s)->result.why, sizeof((s)->result.why), __VA_ARGS__)

static bool is_master(const struct found_instance *c)
{
	return c->probe.is_answering && c->probe.facts.role.is_master;
}

static bool is_same_process(const struct found_instance *a, const struct found_instance *b)
{
	const char *process = a->probe.facts.role.process;
	return a == b || (process[0] != '\0' && strcmp(process, b->probe.facts.role.process) == 0);
}

/* The present primary if it has stopped answering; otherwise NULL. */
static struct found_instance *silent_primary(const struct primary_search *s)
{
	return s->primary != NULL && !s->primary->probe.is_answering ? s->primary : NULL;
}

/* Say why there is no primary, and name the first address that does not answer. */
static void explain(struct primary_search *s, const char *what)
{
	const struct found_instance *c = s->instances;
	char address[NET_NAME_MAX];
	while (c != NULL && c->probe.why[0] == '\0') c = c->next;
	if (c != NULL) net_addr_name(&c->addr, address);
	if (c != NULL) NO_PRIMARY(s, "%.80s (%.60s: %s)", what, address, c->probe.why);
	else NO_PRIMARY(s, "%s", s->instances != NULL ? what : "its names have no address");
}

static uint64_t term_of(const struct primary_search *s, const struct found_instance *c)
{
	const struct label *l = &c->probe.facts.label;
	const bool is_our_cluster =
	    strcmp(l->cluster, s->cluster) == 0 || strcmp(s->cluster, SEARCH_ANY_CLUSTER) == 0;
	const bool is_ours =
	    is_our_cluster && strcmp(l->pool, s->pool) == 0 && strcmp(l->server, s->server) == 0;
	return is_ours ? l->term : 0;
}

/* True if the tree names another primary, which took over after the term of this instance. */
static bool is_replaced(const struct primary_search *s, const struct found_instance *c)
{
	return term_of(s, c) < s->tree_since &&
	       strcmp(c->probe.facts.role.process, s->tree_process) != 0;
}

static struct found_instance *choose_by_label(struct primary_search *s)
{
	struct found_instance *chosen = NULL;
	/* Find the highest term. Include the replicas: they get the label by replication, so a term
	 * in a replica's label proves that a primary of that term has existed. */
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next)
		if (term_of(s, c) > s->result.term) s->result.term = term_of(s, c);
	for (struct found_instance *c = s->instances; c != NULL; c = c->next) {
		const struct replica_facts *facts = &c->probe.facts;
		if (!is_master(c) || term_of(s, c) == 0 || term_of(s, c) < s->result.term ||
		    !redis_role_is_labelled_primary(&facts->role, &facts->label))
			continue;
		if (chosen == NULL || c == s->primary) chosen = c;
	}
	if (chosen == NULL) chosen = silent_primary(s);
	if (chosen == NULL || term_of(s, chosen) != s->result.term)
		explain(s, "no master has a label of the newest term with its own run_id");
	else if (is_replaced(s, chosen))
		NO_PRIMARY(s,
			   "a replica was promoted, but it is not ready yet, or this host and the "
			   "former primary are cut off from it");
	else return chosen;
	return NULL;
}

static struct found_instance *choose_only_master(struct primary_search *s)
{
	struct found_instance *first = NULL, *second = NULL;
	for (struct found_instance *c = s->instances; c != NULL; c = c->next) {
		if (!is_master(c)) continue;
		if (net_addr_equal(&c->addr, &s->last_primary)) return c;
		if (first == NULL) first = c;
		else if (!is_same_process(first, c)) second = c;
	}
	if (first != NULL && second == NULL) return first;
	if (second == NULL) {
		explain(s, "no address is a master");
	} else {
		char one[NET_NAME_MAX], other[NET_NAME_MAX];
		net_addr_name(&first->addr, one);
		net_addr_name(&second->addr, other);
		NO_PRIMARY(s, "both %s and %s are masters", one, other);
	}
	return silent_primary(s);
}

static void follow_choice(struct primary_search *s)
{
	const struct endpoint *master = &s->choice.master;
	s->result.term = s->choice.epoch;
	if (s->named.name != 0 && endpoint_equal(&s->named.spec.endpoint, master)) return;
	source_fini(s, &s->named);
	s->named = source_new(s, &(struct replica_spec){ .endpoint = *master });
	primary_search_recheck(s);
}

static bool is_named(const struct primary_search *s, const struct found_instance *c)
{
	return s->named.name != 0 && address_list_has(&s->named.listed, &c->addr);
}

static enum master_state named_master_state(const struct primary_search *s)
{
	enum master_state state = MASTER_SILENT;
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next) {
		if (!is_named(s, c) || !c->probe.is_answering) continue;
		if (is_master(c)) return MASTER_WORKS;
		state = MASTER_IS_REPLICA;
	}
	return state;
}

static void hear_sentinels(struct primary_search *s)
{
	if (s->sentinel_count == 0) return;
	sentinel_choice_hear(&s->choice, s->sentinels, s->sentinel_count, named_master_state(s),
			     clock_now_us());
	if (s->choice.master.host == NULL) return;
	if (s->choice.epoch < s->result.term)
		log_warn("pool %s: server %s: the Sentinels have gone back from epoch %llu to %llu",
			 s->pool, s->server, (unsigned long long)s->result.term,
			 (unsigned long long)s->choice.epoch);
	follow_choice(s);
}

static struct found_instance *choose_by_sentinels(struct primary_search *s)
{
	struct found_instance *chosen =
	    s->options.may_guess && s->named.name == 0 ? choose_only_master(s) : NULL;
	s->result.is_guess = chosen != NULL;
	if (chosen != NULL) return chosen;
	for (struct found_instance *c = s->instances; c != NULL; c = c->next)
		if (is_master(c) && is_named(s, c) && (chosen == NULL || c == s->primary))
			chosen = c;
	if (chosen != NULL) return chosen;
	chosen = silent_primary(s);
	if (chosen != NULL && is_named(s, chosen)) return chosen;
	if (s->named.name != 0) explain(s, "the address that the Sentinels name is no master");
	else
		NO_PRIMARY(s, "no Sentinel names its master (%s)",
			   s->sentinel_count > 0 ? s->sentinels[0].why : "there is none");
	return NULL;
}

static struct found_instance *choose(struct primary_search *s)
{
	if (is_coordinated(s)) return choose_by_label(s);
	return s->promoted_by == PROMOTED_BY_SENTINEL ? choose_by_sentinels(s)
						      : choose_only_master(s);
}

/* True if the primary may have been replaced without this host noticing. That takes three
 * conditions: the agent is cut off from the tree; no other instance answers;
 * and the primary requires a replica for writes. If has_no_replicas() is true as well, the search
 * reports no primary. */
static bool may_be_isolated(const struct primary_search *s)
{
	if (s->primary == NULL || !s->is_cut_off) return false;
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next)
		if (!is_same_process(c, s->primary) && replica_probe_is_alive(&c->probe))
			return false;
	return s->primary->probe.facts.role.demands_replica;
}

/* True if the primary has no replica that keeps up. A replica that has lost contact with the
 * primary may be promoted, and reads from the old primary are then stale. So we must notice the
 * loss of contact before that promotion. Redis's own count of good replicas may drop too late,
 * because Redis updates the count only once a second. So if the coordinator manages the server,
 * also compare each replica's lag with the min-replicas-max-lag that the coordinator sets. */
static bool has_no_replicas(const struct primary_search *s)
{
	const struct redis_role *role = &s->primary->probe.facts.role;
	return !role->has_good_replica || (is_coordinated(s) && !role->has_recent_replica);
}

/* --- which replicas are in sync ------------------------------------------------------------ */

static uint64_t hash_text(uint64_t seed, const char *text)
{
	return text != NULL ? XXH3_64bits_withSeed(text, strlen(text) + 1, seed) : seed + 1;
}

static void measure_lag(struct tracked_instance *c, const struct replica_probe *primary)
{
	const uint64_t has = c->found.probe.facts.role.offset, all = primary->facts.role.offset;
	c->found.lag_bytes = all > has ? all - has : 0;
	replica_progress_record(&c->progress, has, all, primary->facts_us);
}

/* Decide by a replica's offset whether it is in sync, and ignore its master_link_status. When a
 * primary dies, the replica may report its link as down before we notice the death. If we relied on
 * the link's status, clients could not read from the replica just when they need it most. */
static enum found_role role_of(const struct primary_search *s, struct tracked_instance *c)
{
	const struct redis_role *role = &c->found.probe.facts.role;
	if (&c->found == s->primary) return FOUND_PRIMARY;
	if (!c->found.probe.is_answering || !role->is_replica) return FOUND_AWAY;
	const uint64_t stream = hash_text(hash_text(0, role->process), role->history);
	if (stream != c->stream) c->progress = (struct replica_progress){ 0 };
	c->stream = stream;
	if (role->is_syncing) return FOUND_SYNCING;
	if (role->history[0] == '\0' || strcmp(role->history, s->history) != 0) return FOUND_AWAY;
	uint64_t allowed_us = ORPHAN_US, now_us = clock_now_us();
	if (has_answering_primary(s)) {
		measure_lag(c, &s->primary->probe);
		allowed_us = IN_SYNC_US;
		now_us = s->primary->probe.facts_us;
	}
	const uint64_t proven_us = c->progress.proven_us;
	return proven_us != 0 && now_us <= proven_us + allowed_us ? FOUND_REPLICA : FOUND_SYNCING;
}

/* --- rounds -------------------------------------------------------------------------------- */

static bool all_are_tried(const struct primary_search *s)
{
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next)
		if (!c->probe.is_tried) return false;
	for (uint32_t i = 0; i < s->sentinel_count; i++)
		if (!s->sentinels[i].is_tried) return false;
	return true;
}

/* Returns search_result.is_lost. A server that is configured without replicas never counts as lost,
 * because a Sentinel or a managed service may have instances that we have not asked. */
static bool is_lost(struct primary_search *s)
{
	bool has_hope = s->source_count == 1 || s->alive_us == 0;
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next)
		has_hope |= !c->probe.is_tried || replica_probe_is_alive(&c->probe);
	if (has_hope) s->alive_us = clock_now_us();
	return clock_now_us() - s->alive_us >= SEARCH_LOST_MS * 1000ULL;
}

static uint64_t result_hash(const struct primary_search *s)
{
	uint64_t hash = 4 * s->result.term + 1 + s->result.is_lost + 2ULL * s->is_isolated;
	for (const struct found_instance *c = s->instances; c != NULL; c = c->next) {
		hash = XXH3_64bits_withSeed(&c->addr.ss, c->addr.len, hash + c->role);
		hash = hash_text(hash_text(hash, c->probe.facts.role.process), c->spec.rack);
	}
	return hash;
}

static void on_judge(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct primary_search *s = owner;
	hear_sentinels(s);
	const bool is_listed = list_instances(s);
	/* Before the first choice, wait until all addresses have been tried. The first one to
	 * answer may be an old primary that does not know yet that it was replaced. */
	s->result.is_settled |= (is_listed && all_are_tried(s)) ||
				clock_now_us() - s->began_us > s->timeout_ms * 1500ULL;
	if (!s->result.is_settled) return;
	s->primary = choose(s);
	s->is_isolated = may_be_isolated(s) && has_no_replicas(s);
	s->result.primary = s->is_isolated ? NULL : s->primary;
	s->result.is_lost = is_lost(s);
	if (s->primary != NULL) {
		s->result.why[0] = '\0';
		s->last_primary = s->primary->addr;
		memcpy(s->history, s->primary->probe.facts.role.history, sizeof(s->history));
	}
	if (s->is_isolated)
		NO_PRIMARY(s, "this host and the last known primary are cut off, so a replica may "
			      "have been promoted");
	for (struct found_instance *c = s->instances; c != NULL; c = c->next)
		c->role = role_of(s, tracked_of(c));
	const uint64_t told = s->told;
	s->told = result_hash(s);
	s->options.on_change(s->options.ctx, s->told != told);
}

static void on_tick(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct primary_search *s = owner;
	s->asked_us = clock_now_us();
	const bool hurries =
	    !has_answering_primary(s) || s->asked_us < s->hurry_until_us || may_be_isolated(s);
	const uint64_t since_us = s->asked_us > LOOKUP_US ? s->asked_us - LOOKUP_US : 0;
	for (uint32_t i = 0; hurries && i <= s->source_count; i++) {
		const struct search_source *source =
		    i < s->source_count ? &s->sources[i] : &s->named;
		if (source->name != 0)
			resolver_refresh(s->options.resolver, source->name, since_us);
	}
	for (struct found_instance *c = s->instances; c != NULL; c = c->next)
		replica_probe_ask(&c->probe);
	for (uint32_t i = 0; i < s->sentinel_count; i++) sentinel_probe_ask(&s->sentinels[i]);
	io_timer_set(&s->tick, (hurries ? SEARCH_HURRY_MS : s->options.interval_ms) * 1000ULL);
	/* Choose the primary again even if no answer arrives, because DNS names may have new
	 * addresses, and time limits may have expired. */
	on_news(s, false);
}

void primary_search_recheck(struct primary_search *s)
{
	const uint64_t now_us = clock_now_us(), next_us = s->asked_us + SEARCH_HURRY_MS * 1000ULL;
	s->hurry_until_us = now_us + RECHECK_US;
	io_timer_set(&s->tick, next_us > now_us ? next_us - now_us : 0);
}

static void note_tree_primary(struct primary_search *s, struct tree_primary named)
{
	if (named.process == NULL || named.since < 0 || !is_coordinated(s)) return;
	/* A record from a backup must not bring back a former primary. */
	if (named.is_unverified && (uint64_t)named.since <= s->tree_since) return;
	snprintf(s->tree_process, sizeof(s->tree_process), "%s", named.process);
	s->tree_since = (uint64_t)named.since;
}

void primary_search_hear_agent(struct primary_search *s, bool is_cut_off, struct tree_primary named)
{
	s->is_cut_off = is_cut_off;
	note_tree_primary(s, named);
	if (s->is_isolated || may_be_isolated(s) ||
	    (s->primary != NULL && is_replaced(s, s->primary)))
		primary_search_recheck(s);
}

const struct search_result *primary_search_result(const struct primary_search *s)
{
	return &s->result;
}

/* --- settings ------------------------------------------------------------------------------ */

/* A source that stays in the configuration keeps its resolved addresses, so that a reload does not
 * lose the primary. */
static void update_sources(struct primary_search *s, const struct server_spec *server)
{
	struct search_source fresh[INSTANCES_MAX] = { 0 };
	for (uint32_t i = 0; i < s->source_count; i++) {
		const int at = server_instance_index(server, &s->sources[i].spec.endpoint);
		if (at >= 0 && fresh[at].name == 0) fresh[at] = s->sources[i];
		else source_fini(s, &s->sources[i]);
	}
	s->source_count = server_instance_count(server);
	for (uint32_t i = 0; i < s->source_count; i++) {
		const struct replica_spec spec = server_instance_at(server, i);
		s->sources[i] = fresh[i].name != 0 ? fresh[i] : source_new(s, &spec);
		free(s->sources[i].spec.rack);
		s->sources[i].spec.rack = xstrdup(spec.rack);
	}
}

static uint64_t login_hash(const struct server_login *login, uint32_t timeout_ms)
{
	struct scratch tls = { 0 };
	tls_spec_put(login->tls, &tls);
	uint64_t hash = XXH3_64bits_withSeed(tls.p, tls.n, (uint64_t)login->db << 32 | timeout_ms);
	scratch_fini(&tls);
	/* A new password in the same file needs no reconnect, because each new connection reads
	 * that file itself. */
	hash =
	    hash_text(hash_text(hash, login->user), login->password_file ? NULL : login->password);
	return hash_text(hash_text(hash, login->password_file), login->password_env);
}

static void close_sentinels(struct primary_search *s)
{
	for (uint32_t i = 0; i < s->sentinel_count; i++) sentinel_probe_fini(&s->sentinels[i]);
	free(s->sentinels);
}

static void update_sentinels(struct primary_search *s, const struct pool_spec *pool)
{
	struct server_peer peer = { .protocol = PROTOCOL_REDIS,
				    .login = { .user = pool->sentinel_user,
					       .password = pool->sentinel_password,
					       .password_file = pool->sentinel_password_file,
					       .password_env = pool->sentinel_password_env,
					       .tls = &pool->tls },
				    .timeout_ms = s->timeout_ms,
				    .answer_max = ANSWER_MAX };
	uint64_t hash = login_hash(&peer.login, s->timeout_ms);
	for (uint32_t i = 0; i < pool->sentinels.count; i++) {
		const struct endpoint *endpoint = &pool->sentinels.items[i].endpoint;
		hash = hash_text(hash + endpoint->port, endpoint->host);
	}
	if (hash == s->sentinel_hash) return;
	s->sentinel_hash = hash;
	s->choice.outvoted = 0;
	close_sentinels(s);
	s->sentinel_count = pool->sentinels.count;
	s->sentinels = xcalloc(s->sentinel_count + 1, sizeof(*s->sentinels));
	for (uint32_t i = 0; i < s->sentinel_count; i++) {
		peer.endpoint = pool->sentinels.items[i].endpoint;
		sentinel_probe_open(&s->sentinels[i], s->options.loop, &peer, s->server, on_news,
				    s);
	}
}

void primary_search_update(struct primary_search *s, const struct pool_spec *pool,
			   const struct server_spec *server)
{
	const struct server_login login = server_login_of(pool, server);
	const bool was_coordinated = is_coordinated(s);
	const enum promoted_by before = s->promoted_by;
	s->promoted_by = pool_promoted_by(pool);
	s->timeout_ms =
	    pool->connect_timeout_ms > TIMEOUT_MS ? pool->connect_timeout_ms : TIMEOUT_MS;
	/* Forget the term when `promoted_by` changes, except between `agent` and `operator`. The
	 * terms of labels cannot be compared with the config-epochs of Sentinels. */
	if (s->promoted_by != before && !(was_coordinated && is_coordinated(s))) {
		s->result.term = s->tree_since = 0;
		sentinel_choice_fini(&s->choice);
		source_fini(s, &s->named);
	}
	const uint64_t hash = login_hash(&login, s->timeout_ms) + is_coordinated(s);
	if (hash != s->login_hash) {
		s->login_hash = hash;
		server_login_copy(&s->login, &login);
		for (struct found_instance *c = s->instances; c != NULL; c = c->next)
			instance_connect(s, c);
	}
	update_sources(s, server);
	update_sentinels(s, pool);
	list_instances(s);
	on_news(s, false);
}

/* --- lifecycle ----------------------------------------------------------------------------- */

struct primary_search *primary_search_new(const struct search_options *options, const char *cluster,
					  const struct pool_spec *pool,
					  const struct server_spec *server)
{
	struct primary_search *s = xcalloc(1, sizeof(*s));
	s->options = *options;
	if (options->interval_ms == 0) s->options.interval_ms = SEARCH_INTERVAL_MS;
	if (options->resolver == NULL) {
		const struct resolver_config config = { 0 };
		s->own_resolver = resolver_new(io_loop_base(options->loop), &config);
		s->options.resolver = s->own_resolver;
	}
	s->cluster = xstrdup(cluster != NULL ? cluster : "");
	s->pool = xstrdup(pool->name);
	s->server = xstrdup(server->ring_name);
	s->began_us = clock_now_us();
	io_timer_init(&s->tick, options->loop, on_tick, s);
	io_timer_init(&s->judge, options->loop, on_judge, s);
	primary_search_update(s, pool, server);
	primary_search_recheck(s);
	return s;
}

static json_t *endpoint_json(const struct endpoint *endpoint)
{
	struct scratch text = { 0 };
	replica_spec_print(&(struct replica_spec){ .endpoint = *endpoint }, &text);
	json_t *out = json_stringn(text.p, text.n);
	scratch_fini(&text);
	return out;
}

json_t *primary_search_memory(const struct primary_search *s)
{
	char address[NET_NAME_MAX];
	json_t *out = json_pack("{s:I, s:s}", "term", (json_int_t)s->result.term, "promoted_by",
				is_coordinated(s) ? "agent" : promoted_by_name(s->promoted_by));
	if (s->named.name != 0) {
		json_object_set_new(out, "named", endpoint_json(&s->named.spec.endpoint));
		sentinel_choice_save(&s->choice, out);
	}
	if (s->tree_since > s->result.term) {
		json_object_set_new(out, "tree_process", json_string(s->tree_process));
		json_object_set_new(out, "tree_since", json_integer((json_int_t)s->tree_since));
	}
	if (s->last_primary.len == 0) return out;
	net_addr_name(&s->last_primary, address);
	json_object_set_new(out, "primary", json_string(address));
	return out;
}

static bool recall_address(const json_t *memory, const char *key, struct replica_spec *out)
{
	const char *text = json_string_value(json_object_get(memory, key));
	return text != NULL && replica_spec_parse(text, out) == NULL;
}

void primary_search_recall(struct primary_search *s, const json_t *memory)
{
	const char *who = json_string_value(json_object_get(memory, "promoted_by"));
	const json_int_t term = json_integer_value(json_object_get(memory, "term"));
	struct replica_spec spec;
	if (who == NULL || term < 0 ||
	    strcmp(who, is_coordinated(s) ? "agent" : promoted_by_name(s->promoted_by)) != 0)
		return;
	s->result.term = (uint64_t)term;
	const struct tree_primary named = {
		.process = json_string_value(json_object_get(memory, "tree_process")),
		.since = json_integer_value(json_object_get(memory, "tree_since")),
	};
	note_tree_primary(s, named);
	if (recall_address(memory, "named", &spec)) {
		sentinel_choice_set(&s->choice, &spec.endpoint, s->result.term);
		sentinel_choice_recall(&s->choice, memory);
		follow_choice(s);
		replica_spec_fini(&spec);
	}
	if (recall_address(memory, "primary", &spec)) {
		net_addr_numeric(spec.endpoint.host, spec.endpoint.port, &s->last_primary);
		replica_spec_fini(&spec);
	}
}

void primary_search_free(struct primary_search **search)
{
	struct primary_search *s = *search;
	if (s == NULL) return;
	io_timer_stop(&s->tick);
	io_timer_stop(&s->judge);
	while (s->source_count > 0) source_fini(s, &s->sources[--s->source_count]);
	source_fini(s, &s->named);
	list_instances(s); /* without sources it frees all instances */
	close_sentinels(s);
	sentinel_choice_fini(&s->choice);
	resolver_free(&s->own_resolver);
	server_login_copy(&s->login, NULL);
	free(s->cluster);
	free(s->pool);
	free(s->server);
	free(s);
	*search = NULL;
}
