#include "proxy/routes/types/host.h"

#include <string.h>
#include <unistd.h>

#include "common/ring/hash.h"

uint64_t host_number(const char *salt)
{
	char name[300] = "";
	gethostname(name, sizeof(name) - 1);
	strlcat(name, salt ? salt : "", sizeof(name));
	return hash_murmur64a(slice_of(name), 0);
}
