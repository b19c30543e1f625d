/* scripts.h - the texts of our Lua scripts. The build makes the string lua_NAME from the file
 * NAME.lua of this folder. That file says what the script does, and names its arguments.
 *
 * Threads, ownership, errors: none; these are constants.
 */
#ifndef TWINRING_COMMON_PROTO_REDIS_LUA_SCRIPTS_H
#define TWINRING_COMMON_PROTO_REDIS_LUA_SCRIPTS_H

/* Moving keys */
extern const char lua_import_dump[], lua_import_restore[], lua_import_unlink[];
extern const char lua_batch_dump[], lua_batch_restore[], lua_batch_unlink[];
extern const char lua_batch_release[];
extern const char lua_checkpoint_drop[], lua_checkpoint_saved[], lua_checkpoint_free[];
extern const char lua_piece_read[], lua_piece_write[], lua_piece_list[], lua_piece_drop[];
extern const char lua_heal_poll[], lua_heal_hint[], lua_heal_scan[], lua_heal_check[];
extern const char lua_heal_put[], lua_heal_clear[];
extern const char lua_tags_begin[], lua_tags_add[], lua_tags_seal[], lua_tags_sync[];
extern const char lua_tags_remove[];
extern const char lua_tags_take[], lua_tags_dump[], lua_tags_restore[], lua_tags_unlink[];
extern const char lua_mark_write[], lua_mark_clean[], lua_drop_leftovers[];
extern const char lua_record_run_id[], lua_drop_kept[], lua_list_conflicts[], lua_stray_unlink[];
extern const char lua_mutated_restore[]; /* only with MODE=mutations */

/* Checking and preparing servers */
extern const char lua_survey_facts[], lua_survey_restore[], lua_survey_scan[], lua_survey_sample[];
extern const char lua_survey_names[], lua_try_commands[], lua_label_put[], lua_empty_cache[];

/* Primaries */
extern const char lua_primary_count[], lua_primary_mark[], lua_progress_incr[];
extern const char lua_flush_range[];

/* Clients' commands */
extern const char lua_flush_store[], lua_flush_databases[], lua_get_in_database[];
extern const char lua_count_keys[], lua_random_key[];
extern const char lua_shorten_lifetime[], lua_undo_move[], lua_foresee_write[];
extern const char lua_rename_source[], lua_rename_target[], lua_drop_gutter_values[];

#endif
