/* racks.c - RacksRoute.
 *
 * common/model/routes/own_rack.h replaces this type by other routes before handles are built, so
 * its entry in the table of handles is empty. */
#include "proxy/routes/handle.h"

const struct handle_type racks_handle = { 0 };
