/* secret_text.h - keep passwords out of the messages about a document, also mistyped ones.
 *
 * A typing mistake can make a password a key, a part of a key, or a part of another value. Error
 * messages quote such texts. So the part of a quotation that may be a password is left out: what
 * follows a word such as "password", the login in a URL, and a whole value inside a mapping of
 * credentials.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; a message that no longer fits is cut.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_SECRET_TEXT_H
#define TWINRING_COMMON_MODEL_DOCUMENT_SECRET_TEXT_H

#include "common/model/document/node.h"

/* Remove possible passwords from `message`. `n` is the node that the message is about, or NULL. */
void secret_text_hide(char *message, size_t cap, const struct node *n);

/* True if a part of the node's key may be a password. */
bool secret_text_is_in_key(const struct node *n);

#endif
