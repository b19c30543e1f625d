#include "common/net/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <jansson.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/list.h"
#include "common/base/log.h"
#include "common/base/memory.h"
#include "common/base/slice.h"
#include "common/model/pool/dns_source.h"
#include "common/base/scratch.h"
#include "common/net/helper.h"
#include "common/net/http_pages.h"
#include "common/net/tls_files.h"

enum {
	RECORD_MAX = 16384,	 /* bytes that TLS encrypts together */
	HANDSHAKE_US = 10000000, /* then it is given up                 */
	SHORT_READ = 4096,	 /* bytes: far less than OpenSSL asks for */
	SESSIONS_MAX = 4096,	 /* servers whose sessions are kept     */
};

/* --- contexts ------------------------------------------------------------------------------ */

/* A session makes the next handshake with the same server cheap. */
struct kept_session {
	LIST_ENTRY(kept_session) next;
	char *host;
	SSL_SESSION *session;
};

struct tls_context {
	LIST_ENTRY(tls_context) next;
	uint32_t refs;
	enum tls_side side;
	struct tls_spec *spec;
	char *about; /* the side and the spec, as text */
	/* Once the context is in the list, only the main thread uses these three. */
	uint64_t used_stamp; /* of the files that `ssl` was made of */
	uint64_t seen_stamp; /* of the files at the last look */
	struct tls_expiry expiry;
	pthread_mutex_t lock;	 /* of what follows: handshakes only */
	SSL_CTX *ssl;		 /* of the last good files; NULL: none were good */
	char fault[TLS_WHY_MAX]; /* of the files that were read last; "": they are good */
	LIST_HEAD(, kept_session) sessions;
	uint32_t session_count;
};

/* Those in use: one for each way in which a listener or a pool is configured. The lock is for the
 * list and for all `refs`. */
static LIST_HEAD(, tls_context) contexts = LIST_HEAD_INITIALIZER(contexts);
static pthread_mutex_t contexts_lock = PTHREAD_MUTEX_INITIALIZER;

static int context_verify_mode(const struct tls_context *c, const struct tls_spec *s)
{
	if (s->is_key_shared) return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
	if (c->side == TLS_CLIENT) return s->insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER;
	switch (s->client_certificate) {
	case TLS_CLIENTS_MAY_HAVE: return SSL_VERIFY_PEER;
	case TLS_CLIENTS_MUST_HAVE: return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
	case TLS_CLIENTS_ANY:
	case TLS_CLIENTS_MAX: break;
	}
	return SSL_VERIFY_NONE;
}

static int session_on_new(SSL *ssl, SSL_SESSION *session);

static SSL_CTX *context_rules(const struct tls_context *c)
{
	static const unsigned char name[] = "twinring";
	const struct tls_spec *s = c->spec;
	SSL_CTX *ssl =
	    SSL_CTX_new(c->side == TLS_SERVER ? TLS_server_method() : TLS_client_method());
	if (!ssl) abort();
	SSL_CTX_set_min_proto_version(ssl, s->min_version == TLS_VERSION_1_3 ? TLS1_3_VERSION
									     : TLS1_2_VERSION);
	SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
				     SSL_OP_IGNORE_UNEXPECTED_EOF);
	SSL_CTX_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_RELEASE_BUFFERS |
				  SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	SSL_CTX_set_read_ahead(ssl, 1);
	SSL_CTX_set_verify(ssl, context_verify_mode(c, s), NULL);
	if (c->side == TLS_SERVER) {
		SSL_CTX_set_session_id_context(ssl, name, sizeof(name) - 1);
	} else {
		SSL_CTX_set_session_cache_mode(ssl,
					       SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
		SSL_CTX_sess_set_new_cb(ssl, session_on_new);
	}
	return ssl;
}

static void sessions_forget(struct tls_context *c)
{
	while (!LIST_EMPTY(&c->sessions)) {
		struct kept_session *k = LIST_FIRST(&c->sessions);
		LIST_REMOVE(k, next);
		SSL_SESSION_free(k->session);
		free(k->host);
		free(k);
	}
	c->session_count = 0;
}

/* Read the files, and use them from now on if they are good. */
static void context_load(struct tls_context *c, enum tls_reading reading)
{
	SSL_CTX *ssl = context_rules(c);
	char fault[TLS_WHY_MAX] = "";
	struct tls_expiry expiry;
	const bool good = tls_files_load(c->spec, reading, ssl, &expiry, fault);
	SSL_CTX *unused = good ? c->ssl : ssl;
	pthread_mutex_lock(&c->lock);
	memcpy(c->fault, fault, sizeof(fault));
	if (good) {
		c->ssl = ssl;
		c->expiry = expiry;
		c->used_stamp = c->seen_stamp;
		sessions_forget(c); /* a resumed session would go by the old certificates */
	}
	pthread_mutex_unlock(&c->lock);
	SSL_CTX_free(unused); /* each connection has a reference of its own */
}

static char *context_about(const struct tls_spec *s, enum tls_side side)
{
	struct scratch out = { 0 };
	scratch_printf(&out, "%d\n", (int)side);
	tls_spec_put(s, &out);
	scratch_put(&out, "", 1);
	return out.p;
}

static struct tls_context *context_new(const struct tls_spec *s, enum tls_side side, char *about)
{
	struct tls_context *c = xcalloc(1, sizeof(*c));
	c->side = side;
	c->spec = tls_spec_copy(s);
	c->about = about;
	c->seen_stamp = tls_files_stamp(s);
	pthread_mutex_init(&c->lock, NULL);
	LIST_INIT(&c->sessions);
	context_load(c, TLS_FIRST_READING);
	return c;
}

struct tls_context *tls_context_get(const struct tls_spec *spec, enum tls_side side)
{
	bool wanted =
	    side == TLS_SERVER ? spec->certificate != NULL : spec->ca != NULL || spec->insecure;
	struct tls_context *c;
	if (!wanted && !spec->is_key_shared) return NULL;
	char *about = context_about(spec, side);
	pthread_mutex_lock(&contexts_lock);
	LIST_FOREACH (c, &contexts, next)
		if (strcmp(c->about, about) == 0) break;
	if (c) {
		free(about);
	} else {
		c = context_new(spec, side, about);
		LIST_INSERT_HEAD(&contexts, c, next);
	}
	c->refs++;
	pthread_mutex_unlock(&contexts_lock);
	return c;
}

struct tls_context *tls_context_ref(struct tls_context *c)
{
	pthread_mutex_lock(&contexts_lock);
	c->refs++;
	pthread_mutex_unlock(&contexts_lock);
	return c;
}

static void context_free(struct tls_context *c)
{
	sessions_forget(c);
	SSL_CTX_free(c->ssl);
	pthread_mutex_destroy(&c->lock);
	free(c->about);
	tls_spec_free(c->spec);
	free(c);
}

void tls_context_unref(struct tls_context **context)
{
	struct tls_context *c = *context;
	*context = NULL;
	if (!c) return;
	pthread_mutex_lock(&contexts_lock);
	bool last = --c->refs == 0;
	if (last) LIST_REMOVE(c, next);
	pthread_mutex_unlock(&contexts_lock);
	if (last) context_free(c);
}

const char *tls_context_fault(const struct tls_context *c)
{
	return c->fault[0] ? c->fault : NULL;
}

/* --- renewal ------------------------------------------------------------------------------- */

static void log_renewal(const struct tls_spec *s)
{
	const char *const files[] = { s->certificate, s->key, s->ca };
	struct scratch names = { 0 };
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
		if (files[i]) scratch_printf(&names, "%s%s", names.n > 0 ? ", " : "", files[i]);
	log_notice("TLS: new connections use the changed files: %.*s", (int)names.n, names.p);
	scratch_fini(&names);
}

static void context_renew(struct tls_context *c, enum tls_renewal when)
{
	const uint64_t stamp = tls_files_stamp(c->spec);
	const bool is_settled = stamp == c->seen_stamp;
	c->seen_stamp = stamp;
	/* A failure is tried again: its cause may be a lack of descriptors. */
	if (stamp == c->used_stamp && !c->fault[0]) return;
	/* A chain that is being written may look whole after its first certificate. */
	if (!is_settled && when == TLS_WHEN_SETTLED) return;
	char fault_before[TLS_WHY_MAX];
	memcpy(fault_before, c->fault, sizeof(fault_before));
	context_load(c, TLS_LATER_READING);
	if (!c->fault[0]) log_renewal(c->spec);
	else if (c->ssl && strcmp(c->fault, fault_before) != 0)
		log_warn("TLS: the last good files stay in use: %s", c->fault);
}

/* A reference to the context after `c`, or to the first one for NULL. Gives back that to `c`. */
static struct tls_context *contexts_step(struct tls_context *c)
{
	pthread_mutex_lock(&contexts_lock);
	struct tls_context *after = c ? LIST_NEXT(c, next) : LIST_FIRST(&contexts);
	if (after) after->refs++;
	pthread_mutex_unlock(&contexts_lock);
	tls_context_unref(&c);
	return after;
}

void tls_renew(enum tls_renewal when)
{
	for (struct tls_context *c = contexts_step(NULL); c; c = contexts_step(c))
		context_renew(c, when);
}

/* Several contexts may have read the file at different times. */
static void expiry_add(json_t *all, const char *file, int64_t end_s)
{
	if (end_s <= 0) return;
	char *name = xstrdup(file);
	text_make_valid(name);
	const json_t *known = json_object_get(all, name);
	if (!known || end_s < json_integer_value(known))
		json_object_set_new(all, name, json_integer(end_s));
	free(name);
}

void tls_put_expiry(const char *metric, struct scratch *out)
{
	json_t *all = json_object(), *end_s;
	const char *file;
	for (struct tls_context *c = contexts_step(NULL); c; c = contexts_step(c)) {
		expiry_add(all, c->spec->certificate, c->expiry.certificate_s);
		expiry_add(all, c->spec->ca, c->expiry.ca_s);
	}
	json_object_foreach (all, file, end_s) {
		prom_series(out, metric, "", "file", file, NULL);
		prom_value(out, (uint64_t)json_integer_value(end_s));
	}
	json_decref(all);
}

/* --- connections --------------------------------------------------------------------------- */

enum tls_state { TLS_SHAKES, TLS_OPEN, TLS_BROKEN };

struct tls_stream {
	struct io_filter filter; /* first */
	struct tls_context *context;
	SSL *ssl;
	enum tls_state state;
	int error;	       /* errno, once it is broken */
	struct io_timer timer; /* of the handshake; once that is over: there is more to read */
	char *host;	       /* the server; NULL: it is a client */
	uint32_t break_ms;     /* more time for the handshake */
	struct {
		int ssl_error, error; /* SSL_get_error(), errno */
		unsigned long reason;
	} step; /* how the last step of the handshake has ended */
	struct helper_job job;
	bool with_helper; /* `ssl` and `step` belong to its thread */
};

/* Empty OpenSSL's error queue. It is nearly always empty, and to look costs less than to clear. */
static void forget_errors(void)
{
	if (ERR_peek_error()) ERR_clear_error();
	errno = 0;
}

static struct tls_stream *stream_of(struct io_filter *f)
{
	return (struct tls_stream *)f;
}

/* --- sessions ------------------------------------------------------------------------------ */

static struct kept_session *session_find(const struct tls_context *c, const char *host)
{
	struct kept_session *k;
	LIST_FOREACH (k, &c->sessions, next)
		if (strcmp(k->host, host) == 0) return k;
	return NULL;
}

/* OpenSSL calls it when a server has given us a session; 1: it is ours now. */
static int session_on_new(SSL *ssl, SSL_SESSION *session)
{
	const struct tls_stream *s = SSL_get_app_data(ssl);
	struct tls_context *c = s->context;
	pthread_mutex_lock(&c->lock);
	struct kept_session *k = session_find(c, s->host);
	bool kept = SSL_get_SSL_CTX(ssl) == c->ssl && (k || c->session_count < SESSIONS_MAX);
	if (kept && k) {
		SSL_SESSION_free(k->session);
	} else if (kept) {
		k = xcalloc(1, sizeof(*k));
		k->host = xstrdup(s->host);
		c->session_count++;
		LIST_INSERT_HEAD(&c->sessions, k, next);
	}
	if (kept) k->session = session;
	pthread_mutex_unlock(&c->lock);
	return kept;
}

/* By the context's last good files, and with the session that the server has given for them. */
static SSL *session_begin(struct tls_context *c, const char *host)
{
	pthread_mutex_lock(&c->lock);
	SSL *ssl = SSL_new(c->ssl);
	const struct kept_session *k = host ? session_find(c, host) : NULL;
	if (ssl && k) SSL_set_session(ssl, k->session);
	pthread_mutex_unlock(&c->lock);
	return ssl;
}

/* --- the handshake ------------------------------------------------------------------------- */

/* What OpenSSL calls it when a peer sends something else than TLS. */
static bool is_plain_text(unsigned long e)
{
	int reason = ERR_GET_REASON(e);
	return reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER ||
	       reason == SSL_R_HTTPS_PROXY_REQUEST || reason == SSL_R_PACKET_LENGTH_TOO_LONG;
}

static void stream_break(struct tls_stream *s, int error, const char *why)
{
	char peer[NET_NAME_MAX];
	s->state = TLS_BROKEN;
	s->error = error;
	s->filter.needs = IO_NONE;
	io_timer_stop(&s->timer);
	if (!why) return;
	net_peer_name(s->filter.fd, peer);
	if (s->host) log_warn("no TLS with server %s (%s): %s", s->host, peer, why);
	else log_warn("no TLS with client %s: %s", peer, why);
}

static void handshake_failed(struct tls_stream *s)
{
	const unsigned long e = s->step.reason;
	const int error = s->step.error;
	long verdict = SSL_get_verify_result(s->ssl);
	const char *why = ERR_reason_error_string(e);
	if (s->step.ssl_error == SSL_ERROR_SYSCALL && error) {
		stream_break(s, error, s->host ? NULL : strerror(error));
		return;
	}
	if (verdict == X509_V_ERR_APPLICATION_VERIFICATION)
		why = "it has another key than this node";
	else if (verdict != X509_V_OK) why = X509_verify_cert_error_string(verdict);
	else if (is_plain_text(e)) why = "it does not speak TLS";
	else if (!e || ERR_GET_REASON(e) == SSL_R_UNEXPECTED_EOF_WHILE_READING)
		why = "it closed the connection";
	stream_break(s, EPROTO, why);
}

/* Has the client's certificate one of the names that the listener allows? */
static bool client_is_allowed(const struct tls_stream *s)
{
	const char *names = s->context->spec->client_names;
	X509 *certificate = names && !s->host ? SSL_get1_peer_certificate(s->ssl) : NULL;
	if (!certificate) return true; /* `client_certificate` says whether it needs one */
	bool good = false;
	for (const char *at = names; *at && !good;) {
		size_t n = strcspn(at, "\n");
		/* "*.shop" is ".shop" for OpenSSL. */
		bool any = strncmp(at, "*.", 2) == 0;
		good = X509_check_host(certificate, at + any, n - any,
				       X509_CHECK_FLAG_SINGLE_LABEL_SUBDOMAINS, NULL) == 1;
		at += n + (at[n] == '\n');
	}
	X509_free(certificate);
	return good;
}

/* Perhaps on the helper's thread, so it only notes how the step has ended. */
static void handshake_step(void *owner)
{
	struct tls_stream *s = owner;
	forget_errors();
	int good = SSL_do_handshake(s->ssl);
	s->step.error = errno;
	s->step.ssl_error = good == 1 ? SSL_ERROR_NONE : SSL_get_error(s->ssl, good);
	s->step.reason = ERR_peek_error();
}

/* After a step. Returns what the owner is to be told. */
static short handshake_go_on(struct tls_stream *s)
{
	const int e = s->step.ssl_error;
	if (e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE) {
		s->filter.needs = e == SSL_ERROR_WANT_READ ? IO_READ : IO_WRITE;
		return 0;
	}
	if (e != SSL_ERROR_NONE) handshake_failed(s);
	else if (!client_is_allowed(s))
		stream_break(s, EPROTO, "its certificate has no name that the listener allows");
	if (s->state == TLS_BROKEN) return IO_READ | IO_WRITE | IO_END;
	s->state = TLS_OPEN;
	s->filter.needs = IO_NONE;
	io_timer_stop(&s->timer);
	return IO_READ | IO_WRITE;
}

/* A step takes up to a millisecond, in which all other clients of the thread would wait, and
 * anybody can ask for thousands. So a helper shakes hands with clients. NULL until the first client
 * comes. */
static _Thread_local struct helper *helper;

static void handshake_on_done(void *owner)
{
	struct tls_stream *s = owner;
	s->with_helper = false;
	const short what = handshake_go_on(s);
	io_filter_changed(&s->filter);
	io_filter_tell(&s->filter, what);
}

static void handshake_cancel(struct tls_stream *s)
{
	if (s->with_helper) helper_cancel(helper, &s->job);
	s->with_helper = false;
}

void tls_thread_end(void)
{
	helper_free(&helper);
}

static short tls_on_event(struct io_filter *f, short what)
{
	struct tls_stream *s = stream_of(f);
	if (s->state != TLS_SHAKES) return what;
	if (s->with_helper) return 0;
	if (!s->host && !helper) helper = helper_new(f->watch->loop, "handshakes");
	if (s->host || !helper) {
		handshake_step(s);
		return handshake_go_on(s);
	}
	s->job =
	    (struct helper_job){ .run = handshake_step, .done = handshake_on_done, .owner = s };
	s->with_helper = true;
	f->needs = IO_EDGE; /* nothing, until the step is done */
	helper_give(helper, &s->job);
	return 0;
}

static void stream_on_timer(int fd, short what, void *owner)
{
	(void)fd, (void)what;
	struct tls_stream *s = owner;
	if (s->state == TLS_OPEN) {
		if (SSL_has_pending(s->ssl)) io_filter_tell(&s->filter, IO_READ);
		return;
	}
	handshake_cancel(s);
	stream_break(s, ETIMEDOUT, "the handshake takes too long");
	io_filter_changed(&s->filter);
	io_filter_tell(&s->filter, IO_READ | IO_WRITE | IO_END);
}

/* --- plain bytes --------------------------------------------------------------------------- */

static ssize_t stream_fail(int error)
{
	errno = error;
	return -1;
}

/* A read or write has not succeeded: wait, the end, or an error? */
static ssize_t stream_stop(struct tls_stream *s, ssize_t done)
{
	int error = errno, e = SSL_get_error(s->ssl, 0);
	if (done > 0) return done; /* the next call meets it again */
	if (e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE) return stream_fail(EAGAIN);
	if (e == SSL_ERROR_ZERO_RETURN) return 0;
	if (e == SSL_ERROR_SYSCALL && error) stream_break(s, error, NULL);
	else stream_break(s, EPROTO, ERR_reason_error_string(ERR_peek_error()));
	return stream_fail(s->error);
}

/* Until nothing is left, as who asks takes a short read for the last one. */
static ssize_t tls_read(struct io_filter *f, void *to, size_t n)
{
	struct tls_stream *s = stream_of(f);
	size_t sum = 0, got;
	if (s->state != TLS_OPEN) return stream_fail(s->state == TLS_SHAKES ? EAGAIN : s->error);
	BIO *socket = SSL_get_rbio(s->ssl);
	const uint64_t before = BIO_number_read(socket);
	const bool was_empty = !SSL_has_pending(s->ssl);
	forget_errors();
	while (sum < n) {
		errno = 0;
		if (SSL_read_ex(s->ssl, (char *)to + sum, n - sum, &got) != 1)
			return stream_stop(s, (ssize_t)sum);
		sum += got;
		/* The socket gave less than OpenSSL had room for: another read would find nothing.
		 */
		if (was_empty && BIO_number_read(socket) - before < SHORT_READ &&
		    !SSL_has_pending(s->ssl))
			return (ssize_t)sum;
	}
	if (SSL_has_pending(s->ssl)) io_timer_set(&s->timer, 0);
	return (ssize_t)sum;
}

/* At most a record of what lies behind the first `at` bytes: in `room`, unless it lies in one
 * piece. Its length depends on nothing but how much there is: OpenSSL wants the same bytes again,
 * or more, after a write that had to wait. */
static struct slice next_record(const struct iovec *iov, int count, size_t at,
				char room[RECORD_MAX])
{
	size_t n = 0;
	for (; count > 0 && at >= iov->iov_len; iov++, count--) at -= iov->iov_len;
	if (count > 0 && (count == 1 || iov->iov_len - at >= RECORD_MAX)) {
		n = iov->iov_len - at < RECORD_MAX ? iov->iov_len - at : RECORD_MAX;
		return (struct slice){ (char *)iov->iov_base + at, n };
	}
	for (; count > 0 && n < RECORD_MAX; iov++, count--, at = 0) {
		size_t part = iov->iov_len - at;
		if (part > RECORD_MAX - n) part = RECORD_MAX - n;
		memcpy(room + n, (char *)iov->iov_base + at, part);
		n += part;
	}
	return (struct slice){ room, n };
}

static ssize_t tls_writev(struct io_filter *f, const struct iovec *iov, int count)
{
	struct tls_stream *s = stream_of(f);
	char room[RECORD_MAX];
	size_t sum = 0, done;
	if (s->state != TLS_OPEN) return stream_fail(s->state == TLS_SHAKES ? EAGAIN : s->error);
	forget_errors();
	for (;;) {
		struct slice record = next_record(iov, count, sum, room);
		if (record.n == 0) return (ssize_t)sum;
		errno = 0;
		if (SSL_write_ex(s->ssl, record.p, record.n, &done) != 1) break;
		sum += done;
	}
	/* The stream stays open for reading: the peer may have sent more before it closed. */
	const int error = errno;
	if (sum == 0 && (error == EPIPE || error == ECONNRESET)) return stream_fail(error);
	ssize_t result = stream_stop(s, (ssize_t)sum);
	return result == 0 ? stream_fail(EPIPE) : result;
}

/* --- life ---------------------------------------------------------------------------------- */

static int tls_connect_result(struct io_filter *f)
{
	return stream_of(f)->error;
}

static void tls_on_watch(struct io_filter *f)
{
	struct tls_stream *s = stream_of(f);
	io_timer_init(&s->timer, f->watch->loop, stream_on_timer, s);
	io_timer_set(&s->timer, HANDSHAKE_US + s->break_ms * UINT64_C(1000));
}

static void tls_on_want(struct io_filter *f)
{
	struct tls_stream *s = stream_of(f);
	if (s->state == TLS_OPEN && SSL_has_pending(s->ssl)) io_timer_set(&s->timer, 0);
}

static void tls_shutdown_write(struct io_filter *f)
{
	const struct tls_stream *s = stream_of(f);
	ERR_clear_error();
	if (s->state == TLS_OPEN) SSL_shutdown(s->ssl);
}

static void tls_close(struct io_filter *f)
{
	struct tls_stream *s = stream_of(f);
	handshake_cancel(s);
	tls_shutdown_write(f);
	io_timer_stop(&s->timer);
	SSL_free(s->ssl);
	tls_context_unref(&s->context);
	free(s->host);
	free(s);
}

static const struct io_filter_ops tls_ops = { .read = tls_read,
					      .writev = tls_writev,
					      .connect_result = tls_connect_result,
					      .on_watch = tls_on_watch,
					      .on_event = tls_on_event,
					      .on_want = tls_on_want,
					      .shutdown_write = tls_shutdown_write,
					      .close = tls_close };

static void expect_host(struct tls_stream *s)
{
	const char *name = s->context->spec->server_name ? s->context->spec->server_name : s->host;
	struct in6_addr v6;
	struct in_addr v4;
	bool is_address = inet_pton(AF_INET, name, &v4) == 1 || inet_pton(AF_INET6, name, &v6) == 1;
	if (is_address) {
		X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(s->ssl), name);
	} else {
		/* Neither certificates nor SNI (RFC 6066) have the final dot. */
		char *bare = xstrndup(name, dns_name_length(name));
		if (!*bare || SSL_set1_host(s->ssl, bare) != 1) SSL_set1_host(s->ssl, name);
		SSL_set_tlsext_host_name(s->ssl, bare);
		free(bare);
	}
}

/* `host`: the server; NULL: a client. */
static void stream_begin(struct tls_context *c, int fd, const char *host, uint32_t break_ms)
{
	struct tls_stream *s = xcalloc(1, sizeof(*s));
	s->filter =
	    (struct io_filter){ .ops = &tls_ops, .fd = fd, .needs = host ? IO_WRITE : IO_READ };
	s->context = tls_context_ref(c);
	s->host = xstrdup(host);
	s->break_ms = break_ms;
	s->ssl = session_begin(c, host);
	if (!s->ssl || SSL_set_fd(s->ssl, fd) != 1) abort();
	SSL_set_app_data(s->ssl, s);
	if (host) {
		SSL_set_connect_state(s->ssl);
		expect_host(s);
	} else {
		SSL_set_accept_state(s->ssl);
	}
	io_filter_set(&s->filter);
}

/* False: its files have never been good, and the log says why. */
static bool context_can_connect(struct tls_context *c, const char *host)
{
	pthread_mutex_lock(&c->lock);
	const bool can = c->ssl != NULL;
	if (!can) log_warn("no TLS with server %s: %s", host, c->fault);
	pthread_mutex_unlock(&c->lock);
	return can;
}

int tls_connect(struct tls_context *c, const char *host, const struct net_addr *to, bool keepalive,
		bool *pending_out)
{
	if (c && !context_can_connect(c, host)) return (int)stream_fail(EPROTO);
	int fd = io_connect((const struct sockaddr *)&to->ss, to->len, keepalive, pending_out);
	if (fd < 0 || !c) return fd;
	*pending_out = true;
	stream_begin(c, fd, host, 0);
	return fd;
}

void tls_accept(struct tls_context *c, int fd, uint32_t break_ms)
{
	stream_begin(c, fd, NULL, break_ms);
}
