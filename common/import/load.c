#include "common/import/load.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/import/dynomite/file.h"
#include "common/import/importer.h"
#include "common/import/mcrouter/macros.h"
#include "common/import/mcrouter/reader.h"
#include "common/model/document/json_reader.h"
#include "common/model/document/yaml.h"

/* The first one that recognizes a file reads it. A dyn_o_mite.yml has the keys of a
 * nutcracker.yml, too. */
static const struct importer *const importers[] = { &importer_dynomite, &importer_nutcracker,
						    &importer_mcrouter };

static const struct importer *importer_for(const struct node *doc, const struct mcrouter_options *o)
{
	/* With mcrouter's command line, the file is mcrouter's whatever it holds. */
	if (o != NULL) return &importer_mcrouter;
	for (size_t i = 0; i < sizeof(importers) / sizeof(importers[0]); i++)
		if (importers[i]->recognizes(doc)) return importers[i];
	return NULL;
}

enum config_syntax config_syntax_of(const struct node *doc)
{
	const struct importer *importer = importer_for(doc, NULL);
	return importer != NULL ? importer->syntax : CONFIG_NATIVE;
}

/* `importer`: NULL if the file may have any form. */
static void config_read(struct config *c, const struct node *doc, const struct importer *importer,
			const struct mcrouter_options *o, struct report *r)
{
	if (importer == NULL) importer = importer_for(doc, o);
	if (importer != NULL) {
		c->syntax = importer->syntax;
		importer->read(c, doc, o, r);
		return;
	}
	config_read_native(c, doc, r);
	const struct node *proxy = node_get(doc, "proxy");
	c->has_memory_max = proxy != NULL && node_get(proxy, "memory_max") != NULL;
	config_check_addresses(c, doc, node_get(doc, "listeners"), r);
}

/* Takes what *sources has. */
static enum err config_parse_text(struct slice whole, const char *label, struct sources *sources,
				  const struct importer *importer, const struct mcrouter_options *o,
				  struct config **config_out, struct config_issues *issues_out)
{
	struct report r = { .label = label };
	struct config *c = config_new_empty();
	const size_t n = whole.n;
	c->sources = *sources;
	*sources = (struct sources){ 0 };
	char *plain = memcpy(xmalloc(n + 1), whole.p, n);
	mcrouter_blank_comments(plain, n);
	if (o != NULL)
		json_replace_nuls(plain, n); /* mcrouter takes them, in a note for instance */
	struct node *doc = yaml_parse(plain, n, &r);
	*config_out = NULL;
	*issues_out = (struct config_issues){ 0 };
	hash_md5_text(whole, c->digest);
	if (doc != NULL) config_read(c, doc, importer, o, &r);
	free(plain);
	node_free(&doc);

	enum err e = report_outcome(&r, NULL);
	config_issues_take(issues_out, &r);
	report_fini(&r);
	if (e != ERR_NONE) {
		issues_out->tried = c->sources;
		c->sources = (struct sources){ 0 };
		config_free(&c);
	}
	*config_out = c;
	return e;
}

enum err config_parse_mcrouter(const char *text, size_t n, const char *label,
			       const struct mcrouter_options *o, struct config **config_out,
			       struct config_issues *issues_out)
{
	struct sources none = { 0 };
	return config_parse_text((struct slice){ text, n }, label, &none, NULL, o, config_out,
				 issues_out);
}

enum err config_load_sources(struct sources *sources, const struct mcrouter_options *o,
			     struct config **config_out, struct config_issues *issues_out)
{
	const struct source *file = sources->first;
	return config_parse_text(scratch_slice(&file->text), file->path, sources, NULL, o,
				 config_out, issues_out);
}

enum err config_parse(const char *text, size_t n, const char *label, struct config **config_out,
		      struct config_issues *issues_out)
{
	return config_parse_mcrouter(text, n, label, NULL, config_out, issues_out);
}

static enum err config_load_with(const char *path, const struct importer *importer,
				 const struct mcrouter_options *o, struct config **config_out,
				 struct config_issues *issues_out)
{
	struct scratch text = { 0 };
	*config_out = NULL;
	enum err e = ERR_IO;
	if (config_read_file(path, &text, issues_out)) {
		struct sources sources = { 0 };
		sources_put(&sources, path, scratch_slice(&text), 0);
		e = config_parse_text(scratch_slice(&sources.first->text), path, &sources, importer,
				      o, config_out, issues_out);
	}
	scratch_fini(&text);
	return e;
}

enum err config_load(const char *path, const struct mcrouter_options *o, struct config **config_out,
		     struct config_issues *issues_out)
{
	return config_load_with(path, NULL, o, config_out, issues_out);
}

enum err config_check_servable(struct config **config, struct config_issues *issues)
{
	if (*config == NULL || (*config)->unservable.count == 0) return ERR_NONE;
	config_issues_fini(issues);
	*issues = (*config)->unservable;
	(*config)->unservable = (struct config_issues){ 0 };
	config_free(config);
	return ERR_INVALID;
}

enum err config_load_dynomite(const char *path, struct config **config_out,
			      struct config_issues *issues_out)
{
	return config_load_with(path, &importer_dynomite, NULL, config_out, issues_out);
}

enum err dynomite_file_load(const char *path, struct dynomite_file *file_out,
			    struct config_issues *issues_out)
{
	struct config *c = NULL;
	const enum err e = config_load_dynomite(path, &c, issues_out);
	*file_out = (struct dynomite_file){ 0 };
	if (e != ERR_NONE) return e;
	*file_out = *c->dynomite;
	*c->dynomite = (struct dynomite_file){ 0 };
	config_free(&c);
	return ERR_NONE;
}
