/* trace.h - follows single requests in the log.
 *
 * With REQ_TRACED each function of CONTRIBUTING.md's "Follow a GET" writes a line about the request
 * to the log. So do all requests at verbosity 8 and above, and those that a trace asks for, at any
 * verbosity.
 *
 * Threads:   a worker's own, but for the atomic fields of struct trace.
 * Ownership: counted references.
 */
#ifndef TWINRING_PROXY_CORE_TRACE_H
#define TWINRING_PROXY_CORE_TRACE_H

#include "common/net/net.h"
#include "proxy/core/request.h"

/* Shared by all workers; the last one frees it. */
struct trace {
	char client[NET_NAME_MAX]; /* "10.0.0.1:5000", or without the port; "": all */
	char *key;		   /* NULL: all */
	size_t key_bytes;
	uint64_t until_us; /* clock_now_us() */
	uint32_t left;	   /* atomic: so many requests more */
	uint32_t refs;	   /* atomic: one per worker */
};

/* Trace these from now on, instead of those before. Takes one reference; NULL: none. */
void trace_set(struct core *core, struct trace *t);
/* The client `id` at this address has sent `req`. If it is to be traced, it
 * gets REQ_TRACED and the lines of all functions up to here. */
bool trace_begin(struct core *core, struct request *req, uint32_t id, const char *client);

#endif
