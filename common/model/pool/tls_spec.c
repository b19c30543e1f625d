#include "common/model/pool/tls_spec.h"

#include <stdlib.h>

#include "common/base/memory.h"

const char *tls_version_word(unsigned version)
{
	static const char *const words[TLS_VERSION_MAX] = { "TLSv1.2", "TLSv1.3" };
	return version < TLS_VERSION_MAX ? words[version] : NULL;
}

void tls_spec_put(const struct tls_spec *t, struct scratch *out)
{
	const char *const texts[] = { t->certificate, t->key, t->ca, t->server_name,
				      t->client_names };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		scratch_printf(out, "%s\n", texts[i] ? texts[i] : "");
	scratch_printf(out, "%d %d %d\n", (int)t->min_version, t->insecure,
		       (int)t->client_certificate);
	if (t->is_key_shared) scratch_puts(out, SLICE("shared\n"));
}

struct tls_spec *tls_spec_copy(const struct tls_spec *from)
{
	struct tls_spec *t = xmalloc(sizeof(*t));
	*t = *from;
	t->certificate = xstrdup(from->certificate);
	t->key = xstrdup(from->key);
	t->ca = xstrdup(from->ca);
	t->server_name = xstrdup(from->server_name);
	t->client_names = xstrdup(from->client_names);
	return t;
}

void tls_spec_free(struct tls_spec *t)
{
	if (!t) return;
	free(t->certificate);
	free(t->key);
	free(t->ca);
	free(t->server_name);
	free(t->client_names);
	free(t);
}
