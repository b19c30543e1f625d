/* keyboard.h - reads the keyboard: `q` to end a full-screen command, and the answer to a yes/no
 * question.
 *
 * Threads:   one.
 * Ownership: keyboard_open() changes the terminal's mode, and keyboard_close() restores it.
 * Errors:    without a terminal, or in the background, no key is read.
 */
#ifndef TWINRING_AGENT_CTL_KEYBOARD_H
#define TWINRING_AGENT_CTL_KEYBOARD_H

#include <stdbool.h>
#include <stdint.h>
#include <termios.h>

struct keyboard {
	int fd; /* -1: no key is read */
	bool has_saved;
	struct termios saved;
};

void keyboard_open(struct keyboard *k);
/* Wait for `ms`, or until a signal comes. False: the user has pressed `q`. */
bool keyboard_wait(struct keyboard *k, uint32_t ms);
void keyboard_close(struct keyboard *k);

/* True if input and both outputs are a terminal, and the command runs in the foreground. */
bool keyboard_has_person(void);
/* Ask on stderr, and wait for a line. True: it begins with `y`. */
bool keyboard_confirm(const char *question);

#endif
