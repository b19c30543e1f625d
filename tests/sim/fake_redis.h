/* fake_redis.h - instances of Redis that answer the proxy's own commands by themselves. A test
 * gives the replies to the commands of clients, and says when a replica delivers a message.
 *
 * Instance i listens on port SIM_PORT + i.
 */
#ifndef TWINRING_TESTS_SIM_FAKE_REDIS_H
#define TWINRING_TESTS_SIM_FAKE_REDIS_H

#include "tests/sim/sim.h"

#define READONLY   "-READONLY You can't write against a read only replica.\r\n"
#define NOREPLICAS "-NOREPLICAS Not enough good replicas to write.\r\n"

enum { COMMANDS_MAX = 32, INSTANCES = 2 };

struct fake_redis {
	const char *process, *history;
	const char *more_info; /* further lines of INFO, or NULL */
	struct label label;
	bool is_replica, lacks_replica, holds_wait, is_alone, is_silent;
	/* Pairs of the beginning of one of the proxy's own commands, and another reply to it. */
	const char *overrides[4][2];
	/* The commands of clients, and the proxy's own, with '|' behind each. */
	struct scratch log, own_log;
	const char *replies[COMMANDS_MAX];
	uint32_t next_reply;
	struct sock *subscriber;
	char channel[64];
	uint64_t published; /* the last number */
};

extern struct fake_redis instances[INSTANCES];

/* Instance 0 is the process "old" with the history "aaaa", and 1 is "new" with "bbbb". */
void fake_redis_start(void);
void fake_redis_stop(void);
/* Answers what a connection has sent. It stops at a command for which no reply is ready. */
void serve_connection(struct fake_redis *r, struct sock *s);
void serve(uint32_t index);
/* All instances serve once in each millisecond. */
void pass_ms(uint32_t ms);
/* The instance gives its subscriber this number. */
void deliver(uint32_t index, uint64_t number);

/* The next commands of clients get these replies. */
#define replies(index, ...) set_replies(index, (const char *[COMMANDS_MAX]){ __VA_ARGS__ })
void set_replies(uint32_t index, const char *const *list);

#define expect_log(log, commands)                    \
	do {                                         \
		scratch_put(&(log), "", 1);          \
		ck_assert_str_eq((log).p, commands); \
		scratch_clear(&(log));               \
	} while (0)
/* Since the last check, the instance has answered exactly these commands of clients. */
#define answered(index, commands)     expect_log(instances[index].log, commands)
/* The same for the proxy's own commands. These have at most two words, and no ids. */
#define answered_own(index, commands) expect_log(instances[index].own_log, commands)

#endif
