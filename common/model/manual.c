#include "common/model/manual.h"

#include "common/model/config.h"
#include "common/model/pool/spec.h"
#include "common/model/routes/route_manual.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))

void spec_document(FILE *out)
{
	static const struct settings *const sections[] = {
		&config_settings,
		&proxy_settings,
		&listener_settings,
		&listener_tls_settings,
		&listener_sentinel_settings,
		&master_settings,
		&listener_auth_settings,
		&ping_tls_settings,
		&pool_settings,
		&server_settings,
		&server_auth_settings,
		&pool_auth_settings,
		&pool_tls_settings,
		&local_cache_settings,
		&dns_source_settings,
		&sentinel_auth_settings,
		&spec_settings,
		&spec_moving_settings,
		&spec_health_settings,
		&spec_ejection_settings,
	};
	fputs("# Options\n\n"
	      "Every option goes into one YAML or JSON file. Numbers are unquoted integers. Sizes "
	      "may end in k, m or g (powers of 1024). An invalid value is an error. The column *in "
	      "nutcracker.yml* gives each option's name in twemproxy's format, and its default "
	      "there if that differs.\n\n",
	      out);
	for (size_t i = 0; i < COUNT(sections); i++) settings_document(sections[i], out);
	route_types_document(out);
}
