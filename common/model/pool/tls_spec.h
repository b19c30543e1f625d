/* tls_spec.h - what the configuration says about TLS, for a listener and for a pool. */
#ifndef TWINRING_COMMON_MODEL_POOL_TLS_SPEC_H
#define TWINRING_COMMON_MODEL_POOL_TLS_SPEC_H

#include <stdbool.h>

#include "common/base/scratch.h"

enum tls_version { TLS_VERSION_1_2, TLS_VERSION_1_3, TLS_VERSION_MAX };

/* What a listener wants of its clients. */
enum tls_clients { TLS_CLIENTS_ANY, TLS_CLIENTS_MAY_HAVE, TLS_CLIENTS_MUST_HAVE, TLS_CLIENTS_MAX };

/* All zero: no TLS. Texts are owned by the pool or the listener. */
struct tls_spec {
	char *certificate, *key; /* files; NULL: none. Ours, as a server or as a client */
	char *ca; /* file with certificates of authorities, or "system"; NULL: none */
	enum tls_version min_version;
	/* No certificates: both ends have `key`, and prove it. Only an importer sets this. */
	bool is_key_shared;
	/* To servers. */
	char *server_name; /* instead of the host's name; NULL: that      */
	bool insecure;	   /* take any certificate                        */
	/* Of clients. */
	enum tls_clients client_certificate;
	char *client_names; /* one on each line; NULL: any */
};

/* "TLSv1.2"; NULL beyond the last. */
const char *tls_version_word(unsigned version);

/* Append all of it as text: two are the same if their texts are. */
void tls_spec_put(const struct tls_spec *t, struct scratch *out);

/* A copy that tls_spec_free() frees. */
struct tls_spec *tls_spec_copy(const struct tls_spec *from);
void tls_spec_free(struct tls_spec *t);

#endif
