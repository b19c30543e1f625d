/* page.h - what the web page shows, made in a thread of its own while somebody looks.
 *
 * The thread has its own connection to the store, so that the agent's loop never waits. It reads
 * everything once a second, however many people look, and ends IDLE_S after the last of them.
 *
 * Threads:   one owner, whose calls never wait, but for page_free().
 * Ownership: borrows the texts of `source` until page_free().
 * Errors:    a store that does not answer is part of the document, which then has the pools of
 *            this host's proxies.
 */
#ifndef TWINRING_AGENT_VIEW_PAGE_H
#define TWINRING_AGENT_VIEW_PAGE_H

#include "common/net/http_pages.h"

struct page_source {
	const char *id;	     /* of the agent                              */
	const char *store;   /* "zk:..." or "file:..."                    */
	const char *digest;  /* "user:password"; NULL: none               */
	const char *run_dir; /* the control sockets of this host's proxies */
};

struct page;

struct page *page_new(const struct page_source *source);
/* Stops the thread. Waits for a store that does not answer, some seconds at most. Sets *p to NULL;
 * NULL is a no-op. */
void page_free(struct page **p);

/* The newest document, as JSON: {"from": "agent", "name", "version", "at_ms", "words":
 * fleet_status_words(), "status": a fleet_status, "servers": server_lists_json(), "log":
 * decisions_read(), "usage" and "findings": of this host}.
 * 202: nobody has looked for a while, and the first document is being made.
 * `page`: a struct page, as http_page_fn has it. */
void page_document(void *page, struct http_page *out);
/* The same for local_history_read(). 202: it is being read; ask again in a moment. */
void page_history(void *page, struct http_page *out);
/* The same for fleet_usage_read(), with "scope": fleet_usage_scope(). Or {"error": TEXT}. */
void page_fleet(void *page, struct http_page *out);

#endif
