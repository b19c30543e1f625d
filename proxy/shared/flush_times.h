/* flush_times.h - tells the local caches when memcached will run a delayed `flush_all` that this
 * proxy has sent.
 *
 * memcached counts whole seconds, so the proxy knows only a *span* of a few seconds in which the
 * flush happens. During this span, local caches serve nothing for that server. After the span, they
 * serve no value that was fetched before the span ended.
 *
 * Each server has a *stamp*, a counter that tells local caches about writes to that server
 * (write_stamps.h). The parameter `server_stamp` is the index of that counter, and identifies the
 * server here.
 *
 * Threads:   any.
 * Ownership: static memory. Servers that share a stamp also share their spans.
 * Errors:    none.
 */
#ifndef TWINRING_PROXY_SHARED_FLUSH_TIMES_H
#define TWINRING_PROXY_SHARED_FLUSH_TIMES_H

#include <stdint.h>

/* Returns the number of seconds until a `flush_all` with this argument takes effect. */
uint32_t flush_delay_s(uint64_t argument);
/* Record a flush that the server has received between `sent_us` and now. Call it before
 * stamp_end_write() for the server's stamp. */
void flush_times_add(uint32_t server_stamp, uint64_t sent_us, uint32_t delay_s);
/* Returns the time until which a local cache may serve a value that it fetches at `now_us`. Returns
 * UINT64_MAX if no flush is due. Another thread may record a flush after this call, and the result
 * does not cover that flush. But that flush changes the server's stamp. So read the stamp before
 * this call: its change then invalidates the value. */
uint64_t flush_times_limit_us(uint32_t server_stamp, uint64_t now_us);

#endif
