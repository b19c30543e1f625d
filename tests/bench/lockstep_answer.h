/* lockstep_answer.h - a server's part: questions framed, keys found, answers written. Pure. */
#ifndef TESTS_BENCH_LOCKSTEP_ANSWER_H
#define TESTS_BENCH_LOCKSTEP_ANSWER_H

#include "tests/bench/lockstep_peers.h"

void lockstep_reserve(struct lockstep_bytes *b, size_t room);

/* Answers each whole request in l->in; returns the bytes used. Counts keys asked for or set. */
size_t lockstep_answer(const struct lockstep *s, struct lockstep_link *l);

#endif
