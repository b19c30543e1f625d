"""The variables of a container, and `$(NAME)` in its command."""

import re

from .api import Json
from .sources import Sources


def expand(text: str, variables: dict[str, str]) -> str:
    """`$$` becomes `$`. An unknown name stays as it is."""
    return re.sub(r"\$\$|\$\(([^)]*)\)",
                  lambda match: "$" if match[1] is None else variables.get(match[1], match[0]),
                  text)


def _service_links(sources: Sources) -> dict[str, str]:
    services = [sources.api.call("GET", "/api/v1/namespaces/default/services/kubernetes")]
    if sources.pod["spec"]["enableServiceLinks"]:
        services += sources.api.call("GET", f"{sources.namespace}/services")["items"]
    links = {}
    for service in services:
        name, address = service["metadata"]["name"], service["spec"].get("clusterIP", "None")
        if address == "None":
            continue
        links[f"{name}_SERVICE_HOST"] = address
        for port in service["spec"]["ports"]:
            number, protocol = str(port["port"]), port["protocol"].lower()
            url, prefix = f"{protocol}://{address}:{number}", f"{name}_PORT_{number}_{protocol}"
            links.setdefault(f"{name}_SERVICE_PORT", number)
            links.setdefault(f"{name}_PORT", url)
            links |= {prefix: url, f"{prefix}_PROTO": protocol, f"{prefix}_PORT": number,
                      f"{prefix}_ADDR": address}
            if "name" in port:
                links[f"{name}_SERVICE_PORT_{port['name']}"] = number
    return {name.upper().replace("-", "_"): value for name, value in links.items()}


def variables(container: Json, sources: Sources) -> dict[str, str]:
    found = _service_links(sources)
    for entry in container.get("envFrom", []):
        kind = "secret" if "secretRef" in entry else "configMap"
        for key, value in sources.data(kind, entry[f"{kind}Ref"], []).items():
            found[entry.get("prefix", "") + key] = value.decode()
    for entry in container.get("env", []):
        origin = entry.get("valueFrom")
        if not origin:
            found[entry["name"]] = expand(entry.get("value", ""), found)
        elif "fieldRef" in origin:
            found[entry["name"]] = sources.field(origin["fieldRef"]["fieldPath"])
        else:
            kind = "secret" if "secretKeyRef" in origin else "configMap"
            key = origin[f"{kind}KeyRef"]["key"]
            data = sources.data(kind, origin[f"{kind}KeyRef"], [key])
            if key in data:
                found[entry["name"]] = data[key].decode()
    return found
