/* guesses.h - slows down clients that guess passwords.
 *
 * The worker counts the wrong passwords of the last second. If there are many, it delays the reply
 * to each further wrong password until the second is over. So each connection can try only one
 * password a second. A client with the right password never waits.
 *
 * Threads:   the worker's own.
 */
#ifndef TWINRING_PROXY_SESSION_GUESSES_H
#define TWINRING_PROXY_SESSION_GUESSES_H

#include "proxy/session/client_state.h"

enum { FREE_GUESSES = 10 }; /* so many wrong passwords are answered at once */

/* Answer a wrong password with `error`. If there have been many wrong passwords, this pauses the
 * client (HOLD_GUESSED), and client_tell_guess() sends the error later. */
void client_tell_wrong_password(struct client_conn *c, const struct route *entry,
				const struct command *cmd, struct slice error);
/* Send the delayed error to a client with HOLD_GUESSED, and let the client continue. */
void client_tell_guess(struct client_conn *c);

#endif
