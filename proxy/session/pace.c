#include "proxy/session/pace.h"

#include <stdlib.h>

enum {
	SECOND_NS = 1000000000,
	/* Turns of so long ago can still be used, so that a short burst passes at once. */
	BURST_NS = SECOND_NS / 10,
	/* A turn that is this near counts as come, so that one wake-up serves many requests. */
	EARLY_US = 1000,
};

struct pace {
	struct io_timer timer;
	struct stats_user *user;
	uint32_t per_s;
	uint64_t turn_us; /* of the client's next request; 0: it has none */
};

static void on_turn(int fd, short what, void *owner)
{
	(void)fd;
	(void)what;
	client_mark_dirty(owner);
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

bool client_ask_for_turn(struct client_conn *c)
{
	struct pace *pace = c->pace;
	const uint64_t now_us = core_now(&c->worker->core);
	const bool is_new = pace->turn_us == 0;
	if (is_new) pace->turn_us = take_turn_us(pace->user, pace->per_s, now_us);
	if (!client_is_paced(c)) return false;
	if (is_new) client_count_for_user(c, USER_delays, 1);
	io_timer_set(&pace->timer, pace->turn_us - now_us);
	return true;
}

void client_spend_turn(struct client_conn *c)
{
	c->pace->turn_us = 0;
}

/* Those of the pool that the client came by; or NULL. */
static struct stats_user *find_stats(const struct client_conn *c)
{
	const struct route *home = worker_entry(c->worker, c->home);
	if (home == NULL || c->session.user == NULL) return NULL;
	const uint32_t index = redis_user_index(c->session.user);
	return index < home->pool->user_count ? home->pool->users[index] : NULL;
}

void client_look_up_user(struct client_conn *c)
{
	struct stats_user *user = find_stats(c);
	const uint32_t per_s = user != NULL ? redis_user_rate(c->session.user) : 0;
	c->known_user = c->session.user;
	c->user_slot = user != NULL ? &user->slots[c->worker->core.index] : NULL;
	if (c->pace != NULL && c->pace->user == user && c->pace->per_s == per_s) return;
	if (c->pace != NULL) {
		/* Turns that were given out at the old rate do not hold. */
		if (user != NULL && c->pace->user == user)
			__atomic_store_n(&user->next_turn_ns, 0, __ATOMIC_RELAXED);
		client_end_pace(c);
		client_mark_dirty(c);
	}
	if (per_s == 0 || (c->flags & CLIENT_DEAD)) return;
	c->pace = xcalloc(1, sizeof(*c->pace));
	c->pace->user = user;
	c->pace->per_s = per_s;
	io_timer_init(&c->pace->timer, &c->worker->core.loop, on_turn, c);
}

void client_end_pace(struct client_conn *c)
{
	if (c->pace == NULL) return;
	io_timer_stop(&c->pace->timer);
	free(c->pace);
	c->pace = NULL;
}
