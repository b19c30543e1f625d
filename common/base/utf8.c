#include "common/base/utf8.h"

struct utf8_char utf8_decode(struct slice text)
{
	static const uint32_t least[] = { [2] = 0x80, [3] = 0x800, [4] = 0x10000 };
	const struct utf8_char invalid = { 0 };
	const unsigned char *p = (const unsigned char *)text.p;
	if (text.n == 0) return invalid;
	if (p[0] < 0x80) return (struct utf8_char){ p[0], 1 };

	const uint32_t bytes = 2u + (p[0] >= 0xe0) + (p[0] >= 0xf0);
	if (p[0] < 0xc0 || p[0] >= 0xf8 || text.n < bytes) return invalid;
	uint32_t code = p[0] & (0x7fu >> bytes);
	for (uint32_t i = 1; i < bytes; i++) {
		if ((p[i] & 0xc0u) != 0x80) return invalid;
		code = code << 6u | (p[i] & 0x3fu);
	}
	const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
	if (code < least[bytes] || code > 0x10ffff || is_surrogate) return invalid;
	return (struct utf8_char){ code, bytes };
}
