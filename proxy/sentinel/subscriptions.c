#include "proxy/sentinel/subscriptions.h"

#include <stdlib.h>

/* Sentinel has about 50 channels, and the longest name has 33 bytes. */
enum { SUBSCRIPTIONS_MAX = 128, NAME_MAX_BYTES = 128 };

static void put_push(struct scratch *out, uint8_t resp, uint32_t count, const char *kind)
{
	resp_put_head(out, resp == 3 ? '>' : '*', count);
	resp_put_bulk(out, slice_of(kind));
}

/* `name` is NULL if there was nothing to unsubscribe from. */
static void confirm(struct local_reply *a, const struct slice *name, uint32_t count)
{
	put_push(a->out, a->env->session->resp, 3, a->cmd->info->name);
	if (name != NULL) resp_put_bulk(a->out, *name);
	else put_nil(a);
	put_int(a, count);
}

/* Returns s->count if there is no such subscription. */
static uint32_t find(const struct subscriptions *s, struct slice name, bool is_pattern)
{
	uint32_t i = 0;
	while (i < s->count && (s->items[i].is_pattern != is_pattern ||
				!slice_eq(scratch_slice(&s->items[i].name), name)))
		i++;
	return i;
}

static bool has_room(const struct subscriptions *s, const struct local_reply *a, bool is_pattern)
{
	uint32_t count = s->count;
	for (uint32_t i = 1; i < a->cmd->argc; i++) {
		count += find(s, arg(a, i), is_pattern) == s->count;
		if (count > SUBSCRIPTIONS_MAX || arg(a, i).n > NAME_MAX_BYTES) return false;
	}
	return true;
}

void subscriptions_add(struct subscriptions *s, struct local_reply *a)
{
	const bool is_pattern = a->cmd->info->id == RESP_PSUBSCRIBE;
	if (!has_room(s, a, is_pattern)) {
		put_error(a, "ERR a client may have %d subscriptions of up to %d bytes",
			  SUBSCRIPTIONS_MAX, NAME_MAX_BYTES);
		return;
	}
	for (uint32_t i = 1; i < a->cmd->argc; i++) {
		const struct slice name = arg(a, i);
		if (find(s, name, is_pattern) == s->count) {
			s->items = xreallocarray(s->items, s->count + 1, sizeof(*s->items));
			s->items[s->count] =
			    (struct event_subscription){ .is_pattern = is_pattern };
			scratch_puts(&s->items[s->count++].name, name);
		}
		confirm(a, &name, s->count);
	}
}

static void remove_at(struct subscriptions *s, uint32_t index)
{
	scratch_fini(&s->items[index].name);
	s->count--;
	memmove(&s->items[index], &s->items[index + 1], (s->count - index) * sizeof(*s->items));
}

static void remove_all(struct subscriptions *s, struct local_reply *a, bool is_pattern)
{
	const uint32_t count_before = s->count;
	for (uint32_t i = 0; i < s->count;) {
		if (s->items[i].is_pattern != is_pattern) {
			i++;
			continue;
		}
		const struct slice name = scratch_slice(&s->items[i].name);
		confirm(a, &name, s->count - 1);
		remove_at(s, i);
	}
	if (s->count == count_before) confirm(a, NULL, s->count);
}

void subscriptions_remove(struct subscriptions *s, struct local_reply *a)
{
	const bool is_pattern = a->cmd->info->id == RESP_PUNSUBSCRIBE;
	if (a->cmd->argc == 1) remove_all(s, a, is_pattern);
	for (uint32_t i = 1; i < a->cmd->argc; i++) {
		const struct slice name = arg(a, i);
		const uint32_t index = find(s, name, is_pattern);
		if (index < s->count) remove_at(s, index);
		confirm(a, &name, s->count);
	}
}

void subscriptions_deliver(const struct subscriptions *s, uint8_t resp, struct slice channel,
			   struct slice message, struct scratch *out)
{
	for (uint32_t i = 0; i < s->count; i++) {
		const struct slice name = scratch_slice(&s->items[i].name);
		if (s->items[i].is_pattern) {
			if (!glob_matches(name, channel, GLOB_EXACT)) continue;
			put_push(out, resp, 4, "pmessage");
			resp_put_bulk(out, name);
		} else {
			if (!slice_eq(name, channel)) continue;
			put_push(out, resp, 3, "message");
		}
		resp_put_bulk(out, channel);
		resp_put_bulk(out, message);
	}
}

uint8_t subscriptions_put_commands(const struct subscriptions *s, struct scratch *out)
{
	static_assert(SUBSCRIPTIONS_MAX <= UINT8_MAX);
	for (uint32_t i = 0; i < s->count; i++) {
		const char *verb = s->items[i].is_pattern ? "PSUBSCRIBE" : "SUBSCRIBE";
		resp_put_command(out, RESP_WORDS(slice_of(verb), scratch_slice(&s->items[i].name)));
	}
	return (uint8_t)s->count;
}

void subscriptions_fini(struct subscriptions *s)
{
	while (s->count > 0) remove_at(s, s->count - 1);
	free(s->items);
	s->items = NULL;
}
