{{- /* It has its own file, so that `helm template --show-only` can print it. */}}
{{- include "twinring.hook" (list . "check" "pre-upgrade") }}
