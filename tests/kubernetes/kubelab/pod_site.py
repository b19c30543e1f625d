"""What the containers of one pod share, and how the spec of a container becomes a launch."""

import logging
from pathlib import Path

from . import environment, images
from .api import Api, Json
from .network import Sandbox, resolv_conf
from .runtime import Launch, Mount
from .sources import ConfigError, Sources
from .volumes import Volumes


def _identity(image: images.Image, security: Json) -> tuple[int, list[int]]:
    """The user and the groups."""
    user = security.get("runAsUser")
    if user is None:
        if security.get("runAsNonRoot") and not image.user.isdigit():
            raise ConfigError(f"runAsNonRoot, but the image's user is a name: {image.user}")
        user = int(image.user) if image.user.isdigit() else image.account[1]
    if security.get("runAsNonRoot") and user == 0:
        raise ConfigError("runAsNonRoot, but the container would run as root")
    groups = [security.get("runAsGroup", user if user == image.account[1] else 0),
              *security.get("supplementalGroups", [])]
    return user, groups + ([security["fsGroup"]] if "fsGroup" in security else [])


def _argv(image: images.Image, command: list[str], arguments: list[str]) -> list[str]:
    if command or image.entry:
        return [*(command or image.entry), *arguments]
    if not image.server:
        logging.error("the lab lacks the entry point of %s: set a command", image.account[0])
        raise ConfigError("the lab lacks the entry point of this image")
    if not arguments or arguments[0].startswith("-") or arguments[0].endswith(".conf"):
        return [image.server, *arguments]
    return arguments


class PodSite:
    def __init__(self, api: Api, pod: Json, folder: Path) -> None:
        self.spec, self.folder = pod["spec"], folder
        namespace = pod["metadata"]["namespace"]
        self.hostname = self.spec.get("hostname") or pod["metadata"]["name"][:63].rstrip("-.")
        sysctls = self.spec.get("securityContext", {}).get("sysctls", [])
        self.sandbox = Sandbox(self.spec["nodeName"], self.hostname,
                               {entry["name"]: int(entry["value"]) for entry in sysctls})
        self.sources = Sources(api, pod, self.sandbox.address)
        self.volumes = Volumes(self.sources, folder / "volumes")
        names = self.hostname
        if "subdomain" in self.spec:
            names = f"{names}.{self.spec['subdomain']}.{namespace}.svc.cluster.local\t{names}"
        options = {option["name"]: option.get("value")
                   for option in self.spec.get("dnsConfig", {}).get("options", [])}
        self.mounts = [Mount(folder / "shm", "/dev/shm")]
        for name, text in {
                "hosts": f"127.0.0.1\tlocalhost\n::1\tlocalhost\n{self.sandbox.address}\t{names}\n",
                "hostname": f"{self.hostname}\n",
                "resolv.conf": resolv_conf(namespace, options)}.items():
            (folder / name).write_text(text)
            self.mounts.append(Mount(folder / name, f"/etc/{name}", read_only=True))
        (folder / "root").mkdir()
        (folder / "shm").mkdir()
        (folder / "shm").chmod(0o1777)

    def launch(self, container: Json, image: images.Image, message: Path) -> Launch:
        """`message` is the file for the container's last words. Raises ConfigError."""
        security = self.spec.get("securityContext", {}) | container.get("securityContext", {})
        user, groups = _identity(image, security)
        variables = environment.variables(container, self.sources)
        command, arguments = ([environment.expand(word, variables) for word in words]
                              for words in (container.get("command", []),
                                            container.get("args", [])))
        return Launch(
            image=image, argv=_argv(image, command, arguments), user=user, groups=groups,
            env={"PATH": images.PATH, "HOSTNAME": self.hostname, "HOME": "/" if user else "/root",
                 **image.env, **variables},
            workdir=container.get("workingDir", image.workdir),
            mounts=[*self.mounts, Mount(message, container["terminationMessagePath"]),
                    *map(self.volumes.mount, container.get("volumeMounts", []))],
            has_read_only_root=security.get("readOnlyRootFilesystem", False),
            has_capabilities=not security.get("capabilities"),
            may_gain_privileges=security.get("allowPrivilegeEscalation", True),
            shares_processes=self.spec.get("shareProcessNamespace", False))
