#include "proxy/process/left_deletes.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/net/ctlmsg.h"
#include "proxy/process/missed_changes.h"
#include "proxy/process/saved_topology.h"
#include "proxy/spool/pending_deletes.h"
#include "proxy/spool/pending_file.h"

/* The agent waits only SAVED_DELETES_WAIT_S for a process to be named. More restarts than these are
 * unlikely in that time. */
enum { PREDECESSORS_MAX = 8 };

struct taking {
	struct proxy *proxy;
	json_t *processes; /* whose deletes the file has, the latest first */
	uint32_t count;
	bool is_whole;
};

static char *own_folder(const struct proxy *p)
{
	const char *quick = p->options->pending_folder;
	return quick ? xstrdup(quick) : proxy_pending_folder(&p->config->proxy);
}

char *left_deletes_folder(const struct proxy *p)
{
	return p->shared.spool ? xstrdup(p->config->proxy.spool) : own_folder(p);
}

/* The files are not synced, so a file of an earlier boot may lack its last records. */
static bool take_record(void *ctx, const struct pending_record *record)
{
	struct taking *t = ctx;
	if (!pending_record_is_process(record)) {
		const bool is_taken = missed_changes_take(t->proxy, record);
		t->is_whole &= is_taken;
		t->count += is_taken;
	} else if (slice_eq(record->name.key, slice_of(t->proxy->boot_id))) {
		json_array_append_new(t->processes, json_string(record->server.host));
	}
	return true;
}

static void add_predecessors(struct proxy *p, json_t *processes)
{
	for (size_t i = 0; i < PREDECESSORS_MAX && i < json_array_size(processes); i++) {
		const char *name = json_string_value(json_array_get(processes, i));
		if (name) pending_deletes_add_process(p->notes, name);
	}
	json_array_extend(processes, p->predecessors);
	json_decref(p->predecessors);
	p->predecessors = json_incref(processes);
	while (json_array_size(processes) > PREDECESSORS_MAX)
		json_array_remove(processes, PREDECESSORS_MAX);
}

/* Returns how many deletes were taken. */
static uint32_t take_text(struct proxy *p, const struct left_file *file)
{
	struct slice rest = file->text;
	const char *end = slice_begins(rest, SLICE("{")) ? memchr(rest.p, '\n', rest.n) : NULL;
	const size_t header_bytes = end ? (size_t)(end - rest.p) + 1 : 0;
	json_t *header = end ? json_loadb(rest.p, header_bytes, 0, NULL) : NULL;
	struct taking t = { .proxy = p, .processes = json_array(), .is_whole = true };
	json_array_extend(t.processes, json_object_get(header, "processes"));
	rest = (struct slice){ rest.p + header_bytes, rest.n - header_bytes };
	pending_file_parse(&rest, take_record, &t);
	if (t.is_whole && rest.n == 0) {
		add_predecessors(p, t.processes);
		if (t.count > 0) log_notice("took %u pending deletes from %s", t.count, file->path);
	} else if (t.count > 0 || !file->is_shared) {
		log_error("%s is damaged, or has unknown pools: took only %u pending deletes",
			  file->path, t.count);
	}
	json_decref(t.processes);
	json_decref(header);
	return t.count;
}

/* A file in `spool` stays if it has nothing for this proxy, because it may be meant for another.
 *
 * An agent treats the deletes of an old file as lost, and arranges a flush instead. Without an
 * agent nobody flushes the servers, so even an old file is used. */
static bool take_file(void *ctx, const struct left_file *file)
{
	struct proxy *p = ctx;
	const time_t age_s = (time_t)(clock_wall_us() / 1000000) - file->written;
	if (file->is_shared) return take_text(p, file) > 0;
	if (p->pushed && age_s > SAVED_DELETES_WAIT_S)
		log_warn("%s is ignored: it is %lld s old, so its deletes count as lost",
			 file->path, (long long)age_s);
	else take_text(p, file);
	return true;
}

void left_deletes_take(struct proxy *p)
{
	if (!p->snapshot || p->snapshot->pool_count == 0) return;
	if (!p->predecessors) p->predecessors = json_array();
	char *folder = own_folder(p), *format_7 = proxy_saved_deletes_path(&p->config->proxy);
	if (format_7) pending_file_adopt(format_7, FOLDER_OWN, take_file, p);
	if (folder) pending_files_adopt(folder, FOLDER_OWN, take_file, p);
	if (p->shared.spool)
		pending_files_adopt(p->config->proxy.spool, FOLDER_SHARED, take_file, p);
	free(format_7);
	free(folder);
}
