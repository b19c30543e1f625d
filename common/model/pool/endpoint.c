#include "common/model/pool/endpoint.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"

bool endpoint_equal(const struct endpoint *a, const struct endpoint *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

struct endpoint endpoint_copy(const struct endpoint *e)
{
	return (struct endpoint){ .host = xstrdup(e->host), .port = e->port };
}

void endpoint_fini(struct endpoint *e)
{
	free(e->host);
	*e = (struct endpoint){ 0 };
}
