#include "agent/promote/server_driver.h"

#include <stdio.h>
#include <xxhash.h>

#include "agent/promote/side_link.h"
#include "agent/promote/counting.h"
#include "agent/promote/lag.h"
#include "agent/promote/rules.h"
#include "common/base/clock.h"
#include "common/base/hex.h"
#include "common/base/memory.h"
#include "common/base/mutation.h"
#include "common/model/pool/replication.h"

enum { PASSWORD_BYTES = 24, FAREWELL_US = 2000000, TEST_GRACE_MS = 5000 };

struct member {
	struct instance instance; /* must be first */
	struct replica_link *link;
	char password[2 * PASSWORD_BYTES + 1];
	/* if the batch in flight is about a follower: that follower's address */
	char about[INSTANCE_ADDRESS_SIZE];
	uint64_t needed_us; /* when it was last in a ring, a spec or the record */
};

struct server_driver {
	struct io_loop *loop;
	const struct leadership *leadership;
	struct server_driver_events events;
	struct server_case c;
	struct server_login login;
	uint64_t login_hash;
	bool is_waiting; /* a write to the tree is in flight */
	uint64_t asked_us;
	struct io_timer ask, judge;
	struct side_link *side; /* NULL until one is needed */
	char side_process[INSTANCE_PROCESS_SIZE];
	uint64_t side_us; /* when the side link was last used */
};

static struct member *member_of(struct instance *instance)
{
	return (struct member *)instance;
}

static void judge_soon(struct server_driver *s)
{
	if (!io_timer_armed(&s->judge)) io_timer_set(&s->judge, 0);
}

/* --- the instances ------------------------------------------------------------------------- */

static void on_news(void *ctx, struct instance *instance, enum step_kind done)
{
	struct server_driver *s = ctx;
	s->c.now_us = clock_now_us();
	if (done != STEP_NONE)
		rules_on_done(&s->c, done, instance,
			      case_instance(&s->c, member_of(instance)->about));
	if (done == STEP_PAUSE) failpoint("primary paused");
	if (done == STEP_DETACH) failpoint("copy cut");
	if (done == STEP_LEAD) failpoint("primary made");
	judge_soon(s);
}

static struct server_peer peer_of(const struct server_driver *s, struct instance *instance,
				  uint32_t timeout_ms)
{
	return (struct server_peer){ .endpoint = { instance->host, instance->port },
				     .protocol = PROTOCOL_REDIS,
				     .login = s->login,
				     .timeout_ms = timeout_ms };
}

static void connect_member(struct server_driver *s, struct member *m)
{
	const struct server_peer peer = peer_of(s, &m->instance, s->c.settings.timeout_ms);
	const struct replica_link_events events = { on_news, s };
	replica_link_free(&m->link);
	m->link = replica_link_new(s->loop, &peer, s->leadership, &m->instance, &events);
}

/* Find or add the instance with this endpoint. Returns NULL if the list is full. */
static struct instance *need_instance(struct server_driver *s, const struct endpoint *endpoint)
{
	char address[INSTANCE_ADDRESS_SIZE];
	instance_address_of(endpoint, address);
	struct instance *instance = case_instance(&s->c, address);
	if (!instance && s->c.instance_count < CASE_INSTANCES_MAX) {
		instance = xcalloc(1, sizeof(struct member));
		memcpy(instance->address, address, sizeof(address));
		snprintf(instance->host, sizeof(instance->host), "%s", endpoint->host);
		instance->port = endpoint->port;
		instance->rack_rank = RACK_NOT_PREFERRED;
		s->c.instances[s->c.instance_count++] = instance;
		connect_member(s, member_of(instance));
		judge_soon(s);
	}
	if (instance) member_of(instance)->needed_us = clock_now_us();
	return instance;
}

static void need_address(struct server_driver *s, const char *address)
{
	struct replica_spec spec;
	struct instance *instance = case_instance(&s->c, address);
	if (instance) member_of(instance)->needed_us = clock_now_us();
	if (instance || replica_spec_parse(address, &spec) != NULL) return;
	need_instance(s, &spec.endpoint);
	replica_spec_fini(&spec);
}

static void member_free(struct member *m)
{
	replica_link_free(&m->link);
	free(m);
}

/* Drop the instances that are no longer needed. An instance is needed if a ring, the spec or the
 * record names it. A removed replica stays a little longer, so that it can be made a standalone
 * master. */
static void keep_needed_instances(struct server_driver *s)
{
	struct server_case *c = &s->c;
	const uint64_t now_us = clock_now_us();
	if (c->has_record) need_address(s, c->record.primary.address);
	for (uint32_t i = 0; i < c->record.follower_count; i++)
		need_address(s, c->record.followers[i].address);
	uint32_t kept = 0;
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		struct member *m = member_of(instance);
		if (instance->is_listed || instance->is_wanted) m->needed_us = now_us;
		/* That needs the command REPLICAOF, which a Redis refuses while it loads data. So
		 * keep a removed replica until it has finished loading. */
		if (instance->memory.must_become_standalone && instance->is_answering &&
		    instance->view.is_loading)
			m->needed_us = now_us;
		const bool is_owed =
		    instance->memory.must_become_standalone && now_us < m->needed_us + FAREWELL_US;
		if (m->needed_us >= now_us || is_owed) c->instances[kept++] = instance;
		else member_free(m);
	}
	c->instance_count = kept;
}

static uint32_t rack_rank(const struct pool_spec *pool, const char *rack)
{
	for (uint32_t i = 0; rack && i < pool->primary_racks.count; i++)
		if (strcmp(pool->primary_racks.names[i], rack) == 0) return i;
	return RACK_NOT_PREFERRED;
}

static void list_instances(struct server_driver *s, const struct server_driver_plan *plan,
			   const struct server_spec *server, bool is_listed)
{
	for (uint32_t i = 0; server && i < server_instance_count(server); i++) {
		const struct replica_spec spec = server_instance_at(server, i);
		struct instance *instance = need_instance(s, &spec.endpoint);
		if (!instance) continue;
		if (is_listed) instance->is_listed = true;
		else instance->is_wanted = true;
		if (!is_listed && plan->listed) continue;
		instance->is_host = i == 0;
		instance->is_in_use = plan->in_use && endpoint_equal(plan->in_use, &spec.endpoint);
		snprintf(instance->rack, sizeof(instance->rack), "%s", spec.rack ? spec.rack : "");
		instance->rack_rank = rack_rank(plan->pool, spec.rack);
	}
}

static uint64_t hash_login(const struct server_login *login, uint32_t timeout_ms)
{
	const char *const texts[] = { login->user, login->password, login->password_file,
				      login->password_env };
	struct scratch all = { 0 };
	scratch_printf(&all, "%u %u ", login->db, timeout_ms);
	tls_spec_put(login->tls, &all);
	for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++)
		scratch_printf(&all, "%s%c", texts[i] ? texts[i] : "", 0);
	const uint64_t hash = XXH3_64bits(all.p, all.n);
	scratch_fini(&all);
	return hash;
}

void server_driver_plan(struct server_driver *s, const struct server_driver_plan *plan)
{
	struct server_case *c = &s->c;
	const struct server_login login =
	    server_login_of(plan->pool, plan->listed ? plan->listed : plan->wanted);
	const uint64_t hash = hash_login(&login, plan->settings.timeout_ms);
	if (hash != s->login_hash || plan->settings.confirm_ms != c->settings.confirm_ms)
		side_link_free(&s->side);
	c->settings = plan->settings;
	if (hash != s->login_hash) {
		s->login_hash = hash;
		server_login_copy(&s->login, &login);
		for (uint32_t i = 0; i < c->instance_count; i++)
			connect_member(s, member_of(c->instances[i]));
	}
	for (uint32_t i = 0; i < c->instance_count; i++) {
		struct instance *instance = c->instances[i];
		instance->is_listed = instance->is_wanted = instance->is_host =
		    instance->is_in_use = false;
	}
	list_instances(s, plan, plan->listed, true);
	list_instances(s, plan, plan->wanted, false);
	keep_needed_instances(s);
	judge_soon(s);
}

/* --- steps --------------------------------------------------------------------------------- */

static void new_password(struct member *m)
{
	unsigned char bytes[PASSWORD_BYTES];
	random_bytes(bytes, sizeof(bytes));
	hex_encode(bytes, sizeof(bytes), m->password);
}

static void send_batch(struct server_driver *s, const struct step *step)
{
	struct member *m = member_of(step->instance);
	struct batch commands = { 0 };
	if (step->kind == STEP_GRANT) new_password(member_of(step->follower));
	const struct command_details details = {
		.password = step->follower ? member_of(step->follower)->password : "",
		.own_user = s->login.user ? s->login.user : "default",
		.users = replica_link_users(m->link),
		.user_rules = replica_link_user_rules(m->link),
		.wall_us = clock_wall_us(),
		.uses_tls = s->login.tls->ca != NULL || s->login.tls->insecure,
	};
	snprintf(m->about, sizeof(m->about), "%s", step->follower ? step->follower->address : "");
	step_commands_write(&s->c, step, &details, &commands);
	replica_link_send_batch(m->link, step->kind, &commands);
	batch_fini(&commands);
}

/* Schedule the next poll. The rules may have asked for an early poll (hurry_ms). */
static void plan_questions(struct server_driver *s)
{
	const struct server_case *c = &s->c;
	const uint32_t interval_ms = c->settings.interval_ms;
	const uint64_t ms =
	    c->hurry_ms != 0 && c->hurry_ms < interval_ms ? c->hurry_ms : interval_ms;
	const uint64_t due_us = s->asked_us + ms * 1000;
	io_timer_set(&s->ask, due_us > c->now_us ? due_us - c->now_us : 0);
}

static void on_judge(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct server_driver *s = owner;
	struct step step;
	if (s->is_waiting) return;
	keep_needed_instances(s);
	s->c.now_us = clock_now_us();
	/* This loop ends, because each batch makes its instance busy, and the rules have no step
	 * for a busy instance. */
	while (!s->is_waiting && rules_next(&s->c, &step)) {
		s->is_waiting = step.instance == NULL;
		if (s->is_waiting) s->events.on_write(s->events.ctx, s, &step);
		else send_batch(s, &step);
	}
	plan_questions(s);
	s->events.on_judged(s->events.ctx, s);
}

static void on_tested(void *ctx, uint64_t goal, const struct replica_view *early,
		      const struct replica_view *after)
{
	struct server_driver *s = ctx;
	s->c.now_us = clock_now_us();
	lag_on_test(&s->c, goal, after);
	lag_on_early_test(&s->c, goal, early);
	judge_soon(s);
}

/* Use the second connection to the primary for two jobs. One is to increment the progress counter,
 * a key that shows how new an instance's data is (counting.h). The other is to test how fast the
 * followers confirm a write (lag.h). Both jobs run only once per health-check interval, even while
 * the instances are polled more often. */
static void use_side_link(struct server_driver *s)
{
	struct server_case *c = &s->c;
	struct batch count = { 0 };
	uint32_t limit_ms = 0;
	c->now_us = s->asked_us;
	const uint32_t replicas = lag_plan_test(c, &limit_ms);
	const bool counts = counting_is_due(c);
	if (strcmp(s->side_process, c->record.primary.process) != 0) side_link_free(&s->side);
	if (replicas == 0 && !counts) return;
	if (!s->side) {
		const struct server_peer peer =
		    peer_of(s, case_primary(c), c->settings.confirm_ms + TEST_GRACE_MS);
		memcpy(s->side_process, c->record.primary.process, sizeof(s->side_process));
		s->side = side_link_new(s->loop, &peer, on_tested, s);
	}
	if (!side_link_is_idle(s->side) ||
	    c->now_us < s->side_us + c->settings.interval_ms * 900ULL)
		return;
	s->side_us = c->now_us;
	if (counts) {
		step_commands_write_count(c, clock_wall_us(), &count);
		side_link_send(s->side, &count);
		batch_fini(&count);
		counting_on_sent(c);
	}
	if (replicas > 0) side_link_test(s->side, replicas, limit_ms);
}

static void on_ask(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct server_driver *s = owner;
	s->asked_us = clock_now_us();
	for (uint32_t i = 0; i < s->c.instance_count; i++)
		replica_link_ask(member_of(s->c.instances[i])->link);
	use_side_link(s);
	io_timer_set(&s->ask, s->c.settings.interval_ms * 1000ULL);
	judge_soon(s);
}

void server_driver_remember_past_term(struct server_driver *s, uint64_t term)
{
	if (term > s->c.past_term) s->c.past_term = term;
}

void server_driver_hear(struct server_driver *s, const struct promotion_wish *wish,
			enum nannies_view nannies)
{
	if (wish || s->c.has_wish || nannies != s->c.nannies) judge_soon(s);
	s->c.has_wish = wish != NULL;
	if (wish) s->c.wish = *wish;
	else s->c.is_wish_granted = false;
	s->c.nannies = nannies;
}

void server_driver_resume(struct server_driver *s, const struct primary_record *record)
{
	s->c.has_record = record != NULL;
	s->c.record = record ? *record : (struct primary_record){ 0 };
	s->is_waiting = false;
	judge_soon(s);
}

const struct server_case *server_driver_case(struct server_driver *s)
{
	s->c.now_us = clock_now_us();
	return &s->c;
}

/* --- life ---------------------------------------------------------------------------------- */

struct server_driver *server_driver_new(struct io_loop *loop, const struct leadership *leadership,
					const struct primary_record *record,
					const struct server_driver_events *events)
{
	struct server_driver *s = xcalloc(1, sizeof(*s));
	s->loop = loop;
	s->leadership = leadership;
	s->events = *events;
	io_timer_init(&s->ask, loop, on_ask, s);
	io_timer_init(&s->judge, loop, on_judge, s);
	server_driver_resume(s, record);
	return s;
}

void server_driver_free(struct server_driver **driver)
{
	struct server_driver *s = *driver;
	if (!s) return;
	io_timer_stop(&s->ask);
	io_timer_stop(&s->judge);
	side_link_free(&s->side);
	for (uint32_t i = 0; i < s->c.instance_count; i++)
		member_free(member_of(s->c.instances[i]));
	server_login_copy(&s->login, NULL);
	free(s);
	*driver = NULL;
}
