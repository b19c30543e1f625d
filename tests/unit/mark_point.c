/* Spares the tests most of libcheck's marks about assertions that hold.
 *
 * libcheck writes each such mark to a file, with a system call, to say "after this point" if the
 * test crashes later. In loops that costs more than the test itself. So each line gets only its
 * first marks. An assertion that fails does not come here, and always names its own line.
 *
 * The Makefile links each test program with --wrap=_mark_point, which gives these names. */

enum { LINES = 4096, MARKS_PER_LINE = 100 };

void mark_in_libcheck(const char *file, int line) __asm__("__real__mark_point");
void mark_if_new(const char *file, int line) __asm__("__wrap__mark_point");

void mark_if_new(const char *file, int line)
{
	static _Thread_local unsigned char marks[LINES];
	unsigned char *count = &marks[line % LINES];
	if (*count == MARKS_PER_LINE) return;
	++*count;
	mark_in_libcheck(file, line);
}
