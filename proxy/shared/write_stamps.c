#include "proxy/shared/write_stamps.h"

#include <xxhash.h>

#define BEGUN (UINT64_C(1) << 32)

uint64_t write_stamps[STAMP_OF_ALL + 1];

uint64_t stamp_hash(struct slice key)
{
	return XXH3_64bits(key.p, key.n);
}

void stamp_begin_write(uint32_t stamp)
{
	__atomic_add_fetch(&write_stamps[stamp], BEGUN + 1, __ATOMIC_SEQ_CST);
}

void stamp_end_write(uint32_t stamp)
{
	__atomic_sub_fetch(&write_stamps[stamp], 1, __ATOMIC_SEQ_CST);
}

void stamp_change(uint32_t stamp)
{
	__atomic_add_fetch(&write_stamps[stamp], BEGUN, __ATOMIC_SEQ_CST);
}
