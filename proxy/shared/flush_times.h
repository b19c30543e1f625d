/* flush_times.h - when a memcached will carry out a delayed `flush_all` that this proxy has sent.
 *
 * memcached counts whole seconds, so only a span of a few seconds is known. During this span, local
 * caches serve nothing for that server. After it, they serve nothing that was fetched before it.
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
/* Record a flush that the server has received between `sent_us` and now. Call it before
 * stamp_end_write() for the server's stamp. */
void flush_times_add(uint32_t server_stamp, uint64_t sent_us, uint32_t delay_s);
/* Returns until when a value that is fetched at `now_us` may be served; UINT64_MAX if no flush is
 * due. Read the server's stamp before calling this. */
uint64_t flush_times_limit_us(uint32_t server_stamp, uint64_t now_us);

#endif
