#include "proxy/session/pace.h"

#include <stdlib.h>

#include "proxy/session/replies.h"

enum {
	SECOND_NS = 1000000000,
	/* Turns of so long ago can still be used, so that a short burst passes at once. */
	BURST_NS = SECOND_NS / 10,
	/* A turn that is this near counts as come, so that one wake-up serves many requests. */
	EARLY_US = 1000,
};

struct pace {
	struct io_timer timer;
	uint64_t turn_us; /* of the client's next request; 0: it has none */
};

static void on_turn(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	client_look_again(owner);
}

static uint64_t take_turn_us(struct stats_user *user, uint32_t per_s, uint64_t now_us)
{
	const uint64_t first_ns = now_us * 1000 > BURST_NS ? now_us * 1000 - BURST_NS : 0;
	uint64_t free_ns = __atomic_load_n(&user->next_turn_ns, __ATOMIC_RELAXED), turn_ns = 0;
	do turn_ns = free_ns > first_ns ? free_ns : first_ns;
	while (!__atomic_compare_exchange_n(&user->next_turn_ns, &free_ns,
					    turn_ns + SECOND_NS / per_s, true, __ATOMIC_RELAXED,
					    __ATOMIC_RELAXED));
	return turn_ns / 1000 + 1;
}

bool client_is_paced(const struct client_conn *c)
{
	return c->pace != NULL && c->pace->turn_us > core_now(&c->worker->core) + EARLY_US;
}

bool client_awaits_turn(struct client_conn *c)
{
	const uint32_t per_s = redis_user_rate(c->session.user);
	struct stats_user *user = per_s > 0 ? client_user_stats(c) : NULL;
	if (user == NULL) return false;
	struct core *core = &c->worker->core;
	if (c->pace == NULL) {
		c->pace = xcalloc(1, sizeof(*c->pace));
		io_timer_init(&c->pace->timer, &core->loop, on_turn, c);
	}
	const bool is_new = c->pace->turn_us == 0;
	if (is_new) c->pace->turn_us = take_turn_us(user, per_s, core_now(core));
	if (!client_is_paced(c)) return false;
	if (is_new) client_count_for_user(c, USER_delays, 1);
	io_timer_set(&c->pace->timer, c->pace->turn_us - core_now(core));
	client_pause(c);
	return true;
}

void client_use_turn(struct client_conn *c, const struct command *cmd)
{
	struct stats_user *user = client_user_stats(c);
	if (c->pace != NULL) c->pace->turn_us = 0;
	if (user == NULL) return;
	struct user_slot *slot = &user->slots[c->worker->core.index];
	metric_add(&slot->m[USER_requests], 1);
	metric_add(&slot->m[USER_request_bytes], cmd->consumed);
}

void client_renew_pace(struct client_conn *c)
{
	struct stats_user *user = client_user_stats(c);
	if (user != NULL) __atomic_store_n(&user->next_turn_ns, 0, __ATOMIC_RELAXED);
	client_end_pace(c);
	client_look_again(c);
}

void client_end_pace(struct client_conn *c)
{
	if (c->pace == NULL) return;
	io_timer_stop(&c->pace->timer);
	free(c->pace);
	c->pace = NULL;
}
