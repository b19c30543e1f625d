/* secret_text.h - keep passwords out of the messages about a document, also mistyped ones.
 *
 * A typing mistake can make a password a key, a part of a key, or a part of another value. Messages
 * quote such texts. So a quotation is cut where a password may begin: after a word such as
 * "password", at the login of a URL, and at once inside a mapping of credentials.
 *
 * Threads:   any; the functions are pure.
 * Ownership: arguments are borrowed.
 * Errors:    none; a message that no longer fits is cut.
 */
#ifndef TWINRING_COMMON_MODEL_DOCUMENT_SECRET_TEXT_H
#define TWINRING_COMMON_MODEL_DOCUMENT_SECRET_TEXT_H

#include "common/model/document/node.h"

/* Rewrite `message`, which is about the node `n`, or about none if that is NULL. */
void secret_text_hide(char *message, size_t cap, const struct node *n);

/* True if a part of the node's key may be a password. */
bool secret_text_is_in_key(const struct node *n);

#endif
