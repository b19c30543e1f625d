/* out.h - print results: tables for people, JSON for programs.
 *
 * Text from the tree is printed without control characters, because anybody may have written it.
 *
 * Threads:   one.
 * Ownership: functions that print JSON release it.
 * Errors:    none; out of memory aborts.
 */
#ifndef TWINRING_AGENT_VIEW_OUT_H
#define TWINRING_AGENT_VIEW_OUT_H

#include <jansson.h>
#include <stdio.h>

#include "common/base/scratch.h"
#include "common/model/config.h"
#include "common/model/status/verdict.h"

enum { TABLE_COLUMNS_MAX = 11 };

/* A table whose columns are as wide as their texts. Begin with a zeroed struct; end with
 * table_print(). */
struct table {
	unsigned columns, count; /* count: of cells, the headings' included */
	unsigned capacity;
	char **cells;
};

/* The first row, which names the columns; then row after row, cell by cell. NULL shows as "-". */
void table_begin(struct table *t, const char *const *headings, unsigned columns);
void table_text(struct table *t, const char *text);
void table_printf(struct table *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* A string or a number, or "-". */
void table_json(struct table *t, const json_t *value);
void table_integer(struct table *t, struct maybe_integer n);
/* Print and free the table. Without rows, print `none` instead. */
void table_print(struct table *t, const char *none);

/* Is stdout a terminal on which lines can be drawn again? */
bool out_is_terminal(void);
/* Part of a line on stdout, in this colour on a terminal. NO_COLOR in the environment: without. */
void out_part(enum verdict_color color, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* How many characters a text has, as far as UTF-8 tells. */
unsigned out_width(const char *text);
/* A line on stdout. */
void out_line(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* A note on stderr, with nothing before it. */
void out_note(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* One JSON document, indented; steals `doc`. */
void out_json(json_t *doc);
/* On one line, for streams of them; steals `doc`. */
void out_json_line(json_t *doc);
/* Print the text as it is. */
void out_text(struct slice text);

/* Errors and warnings as "place: error: why" on stderr. */
void out_issues(const struct config_issues *issues);
json_t *out_issues_json(const struct config_issues *issues);

/* The text of this member; "" if there is none. */
const char *out_string(const json_t *object, const char *key);
/* The whole number of this member; 0 if there is none. */
json_int_t out_integer(const json_t *object, const char *key);
/* From milliseconds since 1970, as "2024-01-31 12:00:00"; "-" for 0. */
void out_time(uint64_t ms, char text_out[32]);

#endif
