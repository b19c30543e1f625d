#include <check.h>
#include <stdlib.h>

#include "common/model/pool/pool_text.h"
#include "common/model/pool/secret_mask.h"

static const struct {
	const char *text, *known, *shown;
} texts[] = {
	{ "auth: {password: s3cret}\n", NULL, "auth: {password: \"<masked>\"}\n" },
	{ "auth:\n  password: a,b}c # old\n", "a,b}c", "auth:\n  password: \"<masked>\" # old\n" },
	{ "auth:\n  password: s3cret # old\n", NULL, "auth:\n  password: \"<masked>\" # old\n" },
	{ "{\"auth\": {\"password\": \"a\\\"b\", \"user\": \"u\"}}", "a\"b",
	  "{\"auth\": {\"password\": \"<masked>\", \"user\": \"u\"}}" },
	{ "redis_auth: 'it''s'\nredis: true\n", "it's", "redis_auth: \"<masked>\"\nredis: true\n" },
	{ "password: |-\n  s3cret\nx: 1\n", "s3cret", "password: \"<masked>\"\nx: 1\n" },
	{ "password:\n  \"s3cret\"\nx: 1\n", "s3cret", "password: \"<masked>\"\nx: 1\n" },
	{ "# the password is s3\nmy_password: 1\nservers: [a]\n", NULL,
	  "# the password is s3\nmy_password: 1\nservers: [a]\n" },
	{ "password: ", NULL, "password: " },
	{ "password: \"open", NULL, "password: \"<masked>\"" },
};

START_TEST(texts_are_masked)
{
	struct scratch out = { 0 };
	const struct pool_spec known = { .auth_password = (char *)(uintptr_t)texts[_i].known };
	secret_mask_text(slice_of(texts[_i].text), &known, &out);
	scratch_put(&out, "", 1);
	ck_assert_str_eq(out.p, texts[_i].shown);
	scratch_fini(&out);
}
END_TEST

START_TEST(documents_are_masked)
{
	json_t *doc = json_pack("{s:{s:[{s:{s:s, s:s}}]}, s:s}", "pools", "list", "auth", "user",
				"u", "password", "s3cret", "redis_auth", "s3cret");
	secret_mask_json(doc);
	char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
	ck_assert_str_eq(text, "{\"pools\":{\"list\":[{\"auth\":{\"password\":\"<masked>\","
			       "\"user\":\"u\"}}]},\"redis_auth\":\"<masked>\"}");
	free(text);
	json_decref(doc);
}
END_TEST

int main(void)
{
	Suite *s = suite_create("secret");
	TCase *t = tcase_create("masks");
	tcase_add_loop_test(t, texts_are_masked, 0, sizeof(texts) / sizeof(texts[0]));
	tcase_add_test(t, documents_are_masked);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
