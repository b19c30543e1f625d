#include "agent/promote/copy_view.h"

#include "common/proto/redis/codec_resp.h"

/* The part of *rest before the first `mark`, which is cut off with it. */
static struct slice take_until(struct slice *rest, char mark)
{
	const char *end = rest->n > 0 ? memchr(rest->p, mark, rest->n) : NULL;
	const struct slice part = { rest->p, end ? (size_t)(end - rest->p) : rest->n };
	const size_t taken = end ? part.n + 1 : part.n;
	if (taken > 0) *rest = (struct slice){ rest->p + taken, rest->n - taken };
	return part;
}

static struct slice take_line(struct slice *rest)
{
	struct slice line = take_until(rest, '\n');
	if (line.n > 0 && line.p[line.n - 1] == '\r') line.n--;
	return line;
}

static bool is(struct slice text, const char *word)
{
	return text.n == strlen(word) && memcmp(text.p, word, text.n) == 0;
}

static bool contains(struct slice text, const char *word)
{
	return text.n > 0 && memmem(text.p, text.n, word, strlen(word)) != NULL;
}

/* A text that does not fit becomes "". */
static void keep(struct slice text, char *out, size_t size)
{
	const size_t n = text.n < size ? text.n : 0;
	if (n > 0) memcpy(out, text.p, n);
	out[n] = '\0';
}

static bool is_before_6_2(struct slice version)
{
	uint64_t major = 0, minor = 0;
	if (!slice_number(take_until(&version, '.'), &major)) return false;
	slice_number(take_until(&version, '.'), &minor);
	return major < 6 || (major == 6 && minor < 2);
}

static void read_info_line(struct copy_view *v, struct slice name, struct slice value)
{
	uint64_t n = 0;
	if (is(name, "master_replid2")) keep(value, v->history_before, sizeof(v->history_before));
	else if (is(name, "master_host")) keep(value, v->master_host, sizeof(v->master_host));
	else if (is(name, "master_port")) slice_number(value, &v->master_port);
	else if (is(name, "loading") || is(name, "async_loading")) v->is_loading |= is(value, "1");
	else if (is(name, "cluster_enabled")) v->is_cluster = is(value, "1");
	else if (is(name, "redis_version")) v->is_too_old = is_before_6_2(value);
	else if (slice_begins(name, SLICE("db")) && slice_number_after(value, "keys=", &n))
		v->key_count += n;
	else if (slice_begins(name, SLICE("slave")) && contains(value, "state=online") &&
		 slice_number_after(value, "lag=", &n) && n <= REPLICA_LAG_MAX_S)
		v->acking_count++;
}

void copy_view_read_info(struct copy_view *v, struct slice reply)
{
	struct slice rest = resp_text(reply);
	if (!rest.p) return;
	redis_role_read(&v->role, rest);
	while (rest.n > 0) {
		struct slice value = take_line(&rest);
		const struct slice name = take_until(&value, ':');
		read_info_line(v, name, value);
	}
	text_make_printable(v->master_host);
	text_make_printable(v->role.process);
}

void copy_view_read_label(struct copy_view *v, struct slice reply)
{
	const struct slice text = resp_text(reply);
	const bool has_other_type = slice_begins(reply, SLICE("-WRONGTYPE"));
	v->knows_keys = text.p || resp_is_nil(reply) || has_other_type;
	v->has_label = text.p && text.n < sizeof(v->label_text) && label_parse(text, &v->label);
	v->has_bad_label = (text.p && !v->has_label) || has_other_type;
	if (v->has_label) keep(text, v->label_text, sizeof(v->label_text));
	else v->label = (struct label){ 0 };
}

void copy_view_read_copies(struct copy_view *v, struct slice reply)
{
	const struct slice text = resp_text(reply);
	v->has_copies = text.p != NULL;
	if (text.p) slice_number(text, &v->copies);
}

/* The values of an array; empty for any other reply. */
static struct slice array_values(struct slice reply)
{
	size_t head = 0;
	uint64_t count = 0;
	if (!resp_array(reply, &head, &count)) return (struct slice){ 0 };
	return (struct slice){ reply.p + head, reply.n - head };
}

void copy_view_read_config(struct copy_view *v, struct slice reply)
{
	struct slice rest = array_values(reply);
	while (rest.n > 0) {
		const struct slice name = resp_text(resp_next_value(&rest));
		if (rest.n == 0) return;
		const struct slice value = resp_text(resp_next_value(&rest));
		if (is(name, "min-replicas-to-write")) slice_number(value, &v->min_replicas);
		if (is(name, "min-replicas-max-lag")) slice_number(value, &v->max_lag_s);
		if (is(name, "repl-diskless-load"))
			v->flushes_before_load = contains(value, "flush");
	}
}

/* "": `user` is not the user of a replica. */
static void process_of_user(struct slice user, char out[COPY_PROCESS_SIZE])
{
	const size_t skip = strlen(REPLICA_USER_PREFIX);
	out[0] = '\0';
	if (slice_begins(user, SLICE(REPLICA_USER_PREFIX)))
		keep((struct slice){ user.p + skip, user.n - skip }, out, COPY_PROCESS_SIZE);
}

void copy_view_read_users(struct copy_view *v, struct slice reply)
{
	struct slice rest = array_values(reply);
	while (rest.n > 0 && v->user_count < VIEW_LIST_MAX) {
		process_of_user(resp_text(resp_next_value(&rest)), v->users[v->user_count]);
		if (v->users[v->user_count][0]) v->user_count++;
	}
}

bool client_list_next(struct slice *rest, const char *field, uint64_t *id_out,
		      struct slice *value_out)
{
	while (rest->n > 0) {
		const struct slice line = take_line(rest);
		if (!slice_begins(line, SLICE("id=")) || !slice_number_after(line, "id=", id_out))
			continue;
		const char *at = memmem(line.p, line.n, field, strlen(field));
		const size_t skip = at ? (size_t)(at - line.p) + strlen(field) : line.n;
		struct slice tail = { line.p + skip, line.n - skip };
		*value_out = take_until(&tail, ' ');
		return true;
	}
	return false;
}

void copy_view_read_replicas(struct copy_view *v, struct slice reply)
{
	struct slice rest = resp_text(reply), user;
	uint64_t id = 0;
	while (v->replica_count < VIEW_LIST_MAX && client_list_next(&rest, " user=", &id, &user)) {
		struct replica_client *client = &v->replicas[v->replica_count++];
		client->id = id;
		process_of_user(user, client->process);
	}
}

bool copy_view_is_cut(const struct copy_view *v)
{
	return v->role.is_replica && v->master_port == 0 && !v->role.is_linked;
}

bool copy_view_has_user(const struct copy_view *v, const char *process)
{
	for (uint32_t i = 0; i < v->user_count; i++)
		if (strcmp(v->users[i], process) == 0) return true;
	return false;
}

bool copy_view_has_data(const struct copy_view *v)
{
	return v->key_count > (uint64_t)v->has_label + (uint64_t)v->has_copies;
}
