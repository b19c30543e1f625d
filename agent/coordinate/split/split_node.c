#include "agent/coordinate/split/split_node.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/log.h"

enum { SPLIT_FORMAT = 1, AFTER_FAILURE_MS = 200 };

static bool read_instances(const json_t *list, struct split_record *out)
{
	if (json_array_size(list) == 0 || json_array_size(list) > INSTANCES_MAX) return false;
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct replica_spec parsed;
		const char *address = json_string_value(json_array_get(list, i));
		if (address == NULL || strlen(address) >= INSTANCE_ADDRESS_SIZE ||
		    replica_spec_parse(address, &parsed) != NULL)
			return false;
		replica_spec_fini(&parsed);
		snprintf(out->instances[out->instance_count++], INSTANCE_ADDRESS_SIZE, "%s",
			 address);
	}
	return true;
}

static bool parse_record(struct slice text, struct split_record *out)
{
	json_t *doc = json_loadb(text.p, text.n, 0, NULL), *instances = NULL;
	const char *pool = "", *process = "";
	json_int_t ring_epoch = 0;
	int format = 0, database = 0;
	const bool is_valid =
	    json_unpack(doc, "{s:i, s:i, s:s, s:o, s?s, s?I}", "format", &format, "database",
			&database, "pool", &pool, "instances", &instances, "process", &process,
			"ring_epoch", &ring_epoch) == 0 &&
	    format == SPLIT_FORMAT && database > 0 && read_instances(instances, out);
	if (is_valid) {
		out->database = (uint32_t)database;
		out->ring_epoch = (uint64_t)ring_epoch;
		snprintf(out->pool, sizeof(out->pool), "%s", pool);
		snprintf(out->process, sizeof(out->process), "%s", process);
	}
	json_decref(doc);
	return is_valid;
}

enum split_node_state split_node_read(struct split_node *n)
{
	char path[STORE_PATH_MAX];
	pool_path(path, n->mp->name, "split");
	const struct mirror_node *node = mirror_data(n->mp->c->mirror, path);
	if (n->is_writing || node->state == MIRROR_PENDING) return SPLIT_NODE_PENDING;
	n->record = (struct split_record){ 0 };
	n->version = node->state == MIRROR_OK ? node->stat.version : -1;
	return n->version < 0 || parse_record(node->data, &n->record) ? SPLIT_NODE_READ
								      : SPLIT_NODE_INVALID;
}

static void on_written(void *ctx, enum store_rc rc, const struct store_stat *, const char *)
{
	struct split_node *n = ctx;
	char path[STORE_PATH_MAX];
	pool_path(path, n->mp->name, "split");
	n->is_writing = false;
	if (rc != STORE_OK) log_info("%s is not written: %s", path, store_rc_text(rc));
	if (n->mp->c->elected) mirror_refresh(n->mp->c->mirror, path);
	managed_pool_run_in(n->mp, rc == STORE_OK ? 0 : AFTER_FAILURE_MS);
}

void split_node_write(struct split_node *n, const struct split_record *record)
{
	char path[STORE_PATH_MAX];
	json_t *instances = json_array();
	for (uint32_t i = 0; i < record->instance_count; i++)
		json_array_append_new(instances, json_string(record->instances[i]));
	json_t *doc =
	    json_pack("{s:i, s:i, s:s, s:o}", "format", SPLIT_FORMAT, "database",
		      (int)record->database, "pool", record->pool, "instances", instances);
	if (record->ring_epoch > 0)
		json_object_update_new(doc,
				       json_pack("{s:s, s:I}", "process", record->process,
						 "ring_epoch", (json_int_t)record->ring_epoch));
	char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
	pool_path(path, n->mp->name, "split");
	n->is_writing = true;
	if (n->version < 0) store_create(n->mp->c->store, path, slice_of(text), 0, on_written, n);
	else store_put(n->mp->c->store, path, slice_of(text), n->version, on_written, n);
	free(text);
	json_decref(doc);
}

void split_node_delete(struct split_node *n)
{
	char path[STORE_PATH_MAX];
	pool_path(path, n->mp->name, "split");
	n->is_writing = true;
	store_delete(n->mp->c->store, path, n->version, on_written, n);
}
