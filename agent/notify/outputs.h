/* outputs.h - write files for clients that choose servers themselves, and run a command
 * afterwards.
 *
 * A file is replaced in one step, and only when its content changes. If a pool was removed, or the
 * format cannot describe it, its old file stays. One command runs at a time, for 30 seconds at
 * most.
 *
 * Threads:   the loop's; writing a file blocks it.
 * Ownership: borrows loop and configuration until outputs_free().
 * Errors:    logged and counted.
 */
#ifndef TWINRING_AGENT_NOTIFY_OUTPUTS_H
#define TWINRING_AGENT_NOTIFY_OUTPUTS_H

#include "agent/config/agent_config.h"
#include "common/base/scratch.h"
#include "common/net/io.h"
#include "common/model/pool/topology.h"

enum { OUTPUT_COMMAND_MS = 30000 };

struct outputs;

struct outputs_counts {
	uint64_t written;	  /* files                                     */
	uint64_t failed;	  /* files that could not be made or written   */
	uint64_t commands;	  /* started                                   */
	uint64_t commands_failed; /* not started, killed, or exit status not 0 */
};

struct outputs *outputs_new(struct io_loop *l, const struct agent_config *c);
void outputs_update(struct outputs *o, const struct topology *t);
/* The same, but a pool that `t` shares with `before`, the topology of the last update, keeps its
 * own files as they are. */
void outputs_update_since(struct outputs *o, const struct topology *t,
			  const struct topology *before);
void outputs_counts(const struct outputs *o, struct outputs_counts *out);
/* Kills a running command. Sets *o to NULL; does nothing for NULL. */
void outputs_free(struct outputs **o);

/* For tests: another limit than OUTPUT_COMMAND_MS. */
struct outputs *outputs_new_timed(struct io_loop *l, const struct agent_config *c,
				  uint32_t command_ms);

#endif
