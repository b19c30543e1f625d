#include "proxy/core/departures.h"

#include <assert.h>
#include <stdlib.h>

#include "common/base/list.h"

struct departed_client {
	uint32_t client;
	uint32_t refs;
	uint64_t given_up_us; /* the client has given up from this time on */
	bool was_at_once;
	UT_hash_handle hh;
};

static struct departed_client *departure_find(const struct core *core, uint32_t client)
{
	struct departed_client *d = NULL;
	HASH_FIND(hh, core->departures, &client, sizeof(client), d);
	return d;
}

static struct departed_client *departure_get(const struct core *core, uint32_t client)
{
	struct departed_client *d = departure_find(core, client);
	assert(d != NULL);
	return d;
}

void departure_begin(struct core *core, uint32_t client, uint64_t waited_us)
{
	struct departed_client *d = xcalloc(1, sizeof(*d));
	d->client = client;
	d->refs = 1;
	d->was_at_once = waited_us < AT_ONCE_US;
	d->given_up_us = waited_us >= GAVE_UP_AFTER_US ? 0 : core_now(core) + HALF_CLOSED_US;
	HASH_ADD(hh, core->departures, client, sizeof(d->client), d);
}

void departure_ref(struct core *core, uint32_t client)
{
	departure_get(core, client)->refs++;
}

void departure_unref(struct core *core, uint32_t client)
{
	struct departed_client *d = departure_get(core, client);
	if (--d->refs > 0) return;
	HASH_DEL(core->departures, d);
	free(d);
}

void departure_record_progress(struct core *core, uint32_t client)
{
	struct departed_client *d = departure_get(core, client);
	if (d->given_up_us > core_now(core)) d->given_up_us = core_now(core) + HALF_CLOSED_US;
}

void departure_give_up(struct core *core, uint32_t client)
{
	struct departed_client *d = departure_get(core, client);
	d->given_up_us = 0;
	d->was_at_once = false;
}

bool departure_was_at_once(const struct core *core, uint32_t client)
{
	return departure_get(core, client)->was_at_once;
}

bool departure_is_listed(const struct core *core, uint32_t client)
{
	return departure_find(core, client) != NULL;
}

bool departure_has_given_up(struct core *core, uint32_t client)
{
	const struct departed_client *d = departure_find(core, client);
	return d != NULL && d->given_up_us <= core_now(core);
}

bool departures_have_waited(const struct core *core)
{
	for (const struct departed_client *d = core->departures; d != NULL; d = d->hh.next)
		if (!d->was_at_once) return true;
	return false;
}
