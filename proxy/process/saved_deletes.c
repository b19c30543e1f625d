#include "proxy/process/saved_deletes.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/disk.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/path_error.h"
#include "common/net/ctlmsg.h"
#include "proxy/process/missed_changes.h"
#include "proxy/process/saved_topology.h"
#include "proxy/spool/pending_file.h"
#include "proxy/spool/pending_deletes.h"

enum {
	FILE_FORMAT = 7,
	FILE_MODE = 0600,
	/* Pending deletes take at most PENDING_DELETES_BYTES_MAX in memory. They take more space in
	 * the file, because each record there repeats its pool and host. */
	FILE_BYTES_MAX = 16 * PENDING_DELETES_BYTES_MAX,
	PREDECESSORS_MAX = 8,
};

struct taking {
	struct proxy *proxy;
	bool is_complete;
};

bool saved_deletes_are_coming(const struct proxy *p)
{
	const struct proxy_spec *spec = &p->config->proxy;
	return (p->stopping || p->stopped) && (spec->saved_topology || spec->control);
}

/* --- writing ------------------------------------------------------------------------------- */

static void put_header(const struct proxy *p, struct scratch *out)
{
	json_t *processes = json_pack("[s]", p->client_name);
	json_array_extend(processes, p->predecessors);
	char *line = json_text_take(
	    json_pack("{s:i, s:o}", "format", FILE_FORMAT, "processes", processes), JSON_COMPACT);
	scratch_printf(out, "%s\n", line);
	free(line);
}

bool saved_deletes_write(struct proxy *p)
{
	if (!p->notes || pending_deletes_are_empty(p->notes) || !saved_deletes_are_coming(p))
		return false;
	/* If another process has left a file, take over its deletes first, because the file is
	 * about to be overwritten. */
	saved_deletes_take(p);
	const int fd = missed_changes_pack(p);
	if (fd < 0) return false;
	struct scratch text = { 0 };
	char *path = proxy_saved_deletes_path(&p->config->proxy);
	put_header(p, &text);
	const bool is_saved = lseek(fd, 0, SEEK_SET) == 0 &&
			      disk_read_fd(fd, FILE_BYTES_MAX, &text) &&
			      disk_replace(path, scratch_slice(&text), FILE_MODE);
	if (is_saved) log_notice("pending deletes are saved in %s for the next proxy", path);
	else log_error("%s: %s", path, path_error(path, PATH_WRITE, errno));
	scratch_fini(&text);
	free(path);
	close(fd);
	return is_saved;
}

/* --- reading ------------------------------------------------------------------------------- */

static bool take_record(void *ctx, const struct pending_record *record)
{
	struct taking *t = ctx;
	const bool is_taken = missed_changes_take(t->proxy, record);
	t->is_complete &= is_taken;
	return is_taken;
}

/* Records the processes whose deletes this proxy has taken over. Only the latest PREDECESSORS_MAX
 * are kept. That is enough: after a process has stopped, the agent waits only SAVED_DELETES_WAIT_S
 * seconds for it to appear in this list. More than PREDECESSORS_MAX restarts are unlikely in that
 * time. */
static void add_predecessors(struct proxy *p, json_t *processes)
{
	json_array_extend(processes, p->predecessors);
	json_decref(p->predecessors);
	p->predecessors = json_incref(processes);
	while (json_array_size(processes) > PREDECESSORS_MAX)
		json_array_remove(processes, PREDECESSORS_MAX);
}

static void take_file(struct proxy *p, const char *path, struct slice text)
{
	const char *end = text.n > 0 ? memchr(text.p, '\n', text.n) : NULL;
	const size_t header_bytes = end ? (size_t)(end - text.p) + 1 : 0;
	json_t *header = json_loadb(text.p, header_bytes, 0, NULL);
	json_t *processes = json_object_get(header, "processes");
	struct slice rest = { text.p + header_bytes, text.n - header_bytes };
	struct taking t = { p, json_is_array(processes) };
	const uint32_t count = t.is_complete ? pending_file_parse(&rest, take_record, &t) : 0;
	if (t.is_complete && rest.n == 0) {
		add_predecessors(p, processes);
		log_notice("took %u pending deletes from %s", count, path);
	} else {
		log_error("%s is damaged, or has unknown pools: took only %u pending deletes", path,
			  count);
	}
	json_decref(header);
}

void saved_deletes_take(struct proxy *p)
{
	struct scratch text = { 0 };
	time_t written = 0;
	if (!p->snapshot || p->snapshot->pool_count == 0) return;
	if (!p->predecessors) p->predecessors = json_array();
	char *path = proxy_saved_deletes_path(&p->config->proxy);
	if (path && disk_read(path, FILE_BYTES_MAX, &text, &written)) {
		unlink(path);
		const time_t age_s = (time_t)(clock_wall_us() / 1000000) - written;
		/* If the proxy has an agent, ignore a file that is too old. The agent already
		 * treats the file's deletes as lost, and arranges a flush of the servers instead.
		 * Without an agent nobody flushes the servers, so even an old file is used. */
		if (p->pushed && age_s > SAVED_DELETES_WAIT_S)
			log_warn("%s is ignored: it is %lld s old, so its deletes count as lost",
				 path, (long long)age_s);
		else take_file(p, path, scratch_slice(&text));
	}
	scratch_fini(&text);
	free(path);
}
