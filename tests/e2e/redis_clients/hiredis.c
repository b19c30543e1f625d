/* hiredis HOST PORT: the steps of test_redis_clients.py. It is short-lived, and frees nothing. */
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ASK(...) ((redisReply *)redisCommand(__VA_ARGS__))

int main(int argc, char **argv)
{
	if (argc != 3) return 2;
	redisContext *c = redisConnect(argv[1], atoi(argv[2]));
	redisContext *other = redisConnect(argv[1], atoi(argv[2]));
	setlinebuf(stdout);
	ASK(c, "MULTI");
	ASK(c, "INCR a");
	ASK(c, "INCRBY b 2");
	redisReply *r = ASK(c, "EXEC");
	printf("transaction %lld %lld\n", r->element[0]->integer, r->element[1]->integer);

	int tries = 0;
	do {
		ASK(c, "WATCH a");
		int seen = atoi(ASK(c, "GET a")->str);
		if (++tries == 1) ASK(other, "SET a 10");
		ASK(c, "MULTI");
		ASK(c, "SET a %d", seen + 1);
	} while (ASK(c, "EXEC")->type == REDIS_REPLY_NIL);
	printf("watch %d %s\n", tries, ASK(c, "GET a")->str);

	const char *cursor = "0";
	size_t keys = 0;
	unsigned times[300] = { 0 }; /* while keys move, SCAN returns some twice */
	do {
		r = ASK(c, "SCAN %s MATCH *:item", cursor);
		cursor = r->element[0]->str;
		for (size_t i = 0; i < r->element[1]->elements; i++)
			keys += times[atoi(r->element[1]->element[i]->str)]++ == 0 ||
				!getenv("KEYS_MOVE");
	} while (strcmp(cursor, "0") != 0);
	printf("scan %zu\n", keys);

	r = ASK(c, "BLPOP high low 30");
	printf("pop %s %s\n", r->element[0]->str, r->element[1]->str);

	ASK(c, "SUBSCRIBE news");
	while (redisGetReply(c, (void **)&r) == REDIS_OK)
		printf("message %s\n", r->element[2]->str);
	return 1;
}
