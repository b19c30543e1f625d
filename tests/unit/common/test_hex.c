/* Hexadecimal digits are written in lowercase, and read in both cases. */
#include "common/base/hex.h"

#include <check.h>

START_TEST(every_byte_reads_back)
{
	unsigned char bytes[256], back[256];
	struct scratch got = { 0 }, want = { 0 };
	for (unsigned i = 0; i < sizeof(bytes); i++) {
		bytes[i] = (unsigned char)i;
		scratch_printf(&want, "%02x", i);
	}
	hex_put(&got, bytes, sizeof(bytes));
	ck_assert(slice_eq(scratch_slice(&got), scratch_slice(&want)));
	ck_assert(hex_decode(scratch_slice(&got), back));
	ck_assert_mem_eq(back, bytes, sizeof(bytes));
	scratch_fini(&got);
	scratch_fini(&want);
}
END_TEST

START_TEST(no_bytes_are_an_empty_string)
{
	json_t *text = hex_json((struct slice){ 0 });
	ck_assert_str_eq(json_string_value(text), "");
	json_decref(text);
}
END_TEST

START_TEST(only_pairs_of_digits_are_read)
{
	unsigned char bytes[2];
	ck_assert(hex_decode(SLICE("aBCd"), bytes));
	ck_assert_mem_eq(bytes, "\xab\xcd", 2);
	ck_assert(!hex_decode(SLICE("abc"), bytes));
	ck_assert(!hex_decode(SLICE("0g"), bytes));
	ck_assert(!hex_decode(SLICE(" 1"), bytes));
	ck_assert(!hex_decode(SLICE("1\0"), bytes));
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("hex");
	TCase *t = tcase_create("hex");
	tcase_add_test(t, every_byte_reads_back);
	tcase_add_test(t, no_bytes_are_an_empty_string);
	tcase_add_test(t, only_pairs_of_digits_are_read);
	suite_add_tcase(suite, t);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
