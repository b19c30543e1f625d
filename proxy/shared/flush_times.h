/* flush_times.h - when a memcached will carry out a delayed `flush_all` of this proxy.
 *
 * memcached counts whole seconds, so only a span of a few seconds is known. Local caches serve
 * nothing of that server in this span, and nothing older after it.
 *
 * Threads:   any.
 * Ownership: static memory. Servers share their spans if they share a stamp: write_stamps.h.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_FLUSH_TIMES_H
#define TWINRING_PROXY_SHARED_FLUSH_TIMES_H

#include <stdint.h>

/* The seconds until a `flush_all` with this argument takes effect. */
uint32_t flush_delay_s(uint64_t argument);
/* The server has got the flush between `sent_us` and now. Call it before the server's stamp ends
 * its write. */
void flush_times_add(uint32_t server_stamp, uint64_t sent_us, uint32_t delay_s);
/* A value that is fetched at `now_us` may be served before the result. UINT64_MAX: no flush is due.
 * Read the server's stamp first. */
uint64_t flush_times_limit_us(uint32_t server_stamp, uint64_t now_us);

#endif
