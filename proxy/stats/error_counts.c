#include "proxy/stats/error_counts.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

struct error_counts {
	uint32_t code_count; /* atomic: raised only after the new code is fully written */
	struct error_code_count codes[ERROR_CODES_MAX];
	/* The counts at the last reset; atomic, as any thread may reset. */
	uint64_t codes_at_reset[ERROR_CODES_MAX];
	/* One count per command, followed by each count's value at the last reset. */
	uint64_t by_command[];
};

/* An error without a code counts as ERR, as in Redis. */
static void read_code(struct slice reply, char code[ERROR_CODE_BYTES])
{
	size_t n = 0;
	for (; n + 1 < reply.n && n + 1 < ERROR_CODE_BYTES; n++) {
		const char c = reply.p[n + 1];
		if (!isalnum((unsigned char)c) && c != '_' && c != '-') break;
		code[n] = c;
	}
	code[n] = '\0';
	if (n == 0 || n + 1 == reply.n || reply.p[n + 1] != ' ') memcpy(code, "ERR", sizeof("ERR"));
}

static uint32_t find_code(const struct error_code_count *codes, uint32_t count, const char *code)
{
	uint32_t i = 0;
	while (i < count && strcmp(codes[i].code, code) != 0) i++;
	return i;
}

void error_counts_add(struct stats_pool *p, uint32_t worker, uint32_t op_id, struct slice reply)
{
	struct error_counts *e = p->slots[worker].errors;
	char code[ERROR_CODE_BYTES] = "";
	if (!e) {
		e = xcalloc(1, sizeof(*e) + 2 * p->codec->op_count * sizeof(e->by_command[0]));
		__atomic_store_n(&p->slots[worker].errors, e, __ATOMIC_RELEASE);
	}
	if (op_id < p->codec->op_count) metric_add(&e->by_command[op_id], 1);
	read_code(reply, code);
	const uint32_t at = find_code(e->codes, e->code_count, code);
	if (at == ERROR_CODES_MAX) return;
	metric_add(&e->codes[at].count, 1);
	if (at < e->code_count) return;
	memcpy(e->codes[at].code, code, sizeof(code));
	__atomic_store_n(&e->code_count, at + 1, __ATOMIC_RELEASE);
}

static const struct error_counts *counts_of(const struct stats_pool *p, uint32_t worker)
{
	return __atomic_load_n(&p->slots[worker].errors, __ATOMIC_ACQUIRE);
}

static uint64_t since(const uint64_t *count, const uint64_t *at_reset)
{
	const uint64_t at_reset_value = __atomic_load_n(at_reset, __ATOMIC_ACQUIRE);
	return metric_get(count) - at_reset_value;
}

void error_counts_reset(struct stats_pool *p)
{
	const uint32_t ops = p->codec->op_count;
	for (uint32_t w = 0; w < p->workers; w++) {
		struct error_counts *e = __atomic_load_n(&p->slots[w].errors, __ATOMIC_ACQUIRE);
		for (uint32_t i = 0; e && i < ERROR_CODES_MAX; i++)
			__atomic_store_n(&e->codes_at_reset[i], metric_get(&e->codes[i].count),
					 __ATOMIC_RELEASE);
		for (uint32_t i = 0; e && i < ops; i++)
			__atomic_store_n(&e->by_command[ops + i], metric_get(&e->by_command[i]),
					 __ATOMIC_RELEASE);
	}
}

uint64_t error_counts_of_command(const struct stats_pool *p, uint32_t op_id)
{
	uint64_t sum = 0;
	for (uint32_t w = 0; w < p->workers; w++) {
		const struct error_counts *e = counts_of(p, w);
		if (e)
			sum += since(&e->by_command[op_id],
				     &e->by_command[p->codec->op_count + op_id]);
	}
	return sum;
}

static int compare_codes(const void *a, const void *b)
{
	return strcmp(((const struct error_code_count *)a)->code,
		      ((const struct error_code_count *)b)->code);
}

uint32_t error_counts_by_code(const struct stats_pool *p, struct error_code_count *out)
{
	uint32_t count = 0;
	for (uint32_t w = 0; w < p->workers; w++) {
		const struct error_counts *e = counts_of(p, w);
		const uint32_t known = e ? __atomic_load_n(&e->code_count, __ATOMIC_ACQUIRE) : 0;
		for (uint32_t i = 0; i < known; i++) {
			const uint32_t at = find_code(out, count, e->codes[i].code);
			const uint64_t n = since(&e->codes[i].count, &e->codes_at_reset[i]);
			if (at == ERROR_CODES_MAX || n == 0) continue;
			if (at == count) {
				memcpy(out[at].code, e->codes[i].code, ERROR_CODE_BYTES);
				out[count++].count = 0;
			}
			out[at].count += n;
		}
	}
	qsort(out, count, sizeof(*out), compare_codes);
	return count;
}
