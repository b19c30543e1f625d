"""The default storage class. A volume is a folder, and follows its pod to any node."""

import shutil
from pathlib import Path

from .api import Api, Json

CLASS, PROVISIONER = "standard", "lab.test/folder"
VOLUMES = "/api/v1/persistentvolumes"


def provide(api: Api, folder: Path) -> None:
    provided: set[str] = set()

    def on_claims(claims: dict[str, Json]) -> None:
        for uid, claim in claims.items():
            spec, meta = claim["spec"], claim["metadata"]
            if uid in provided or spec.get("storageClassName") != CLASS or spec.get("volumeName"):
                continue
            provided.add(uid)
            (folder / f"pvc-{uid}").mkdir(parents=True)
            api.call("POST", VOLUMES, {
                "metadata": {"name": f"pvc-{uid}",
                             "annotations": {"pv.kubernetes.io/provisioned-by": PROVISIONER}},
                "spec": {"storageClassName": CLASS, "accessModes": spec["accessModes"],
                         "capacity": spec["resources"]["requests"],
                         "persistentVolumeReclaimPolicy": "Delete",
                         "hostPath": {"path": str(folder / f"pvc-{uid}")},
                         "claimRef": {key: meta[key] for key in ("namespace", "name", "uid")}}})

    def on_volumes(volumes: dict[str, Json]) -> None:
        for volume in volumes.values():
            name = volume["metadata"]["name"]
            if (volume["status"].get("phase") == "Released" and (folder / name).exists()
                    and volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete"):
                shutil.rmtree(folder / name)
                api.call("DELETE", f"{VOLUMES}/{name}")

    api.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
        "metadata": {"name": CLASS,
                     "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": PROVISIONER})
    api.watch("/api/v1/persistentvolumeclaims", on_claims)
    api.watch(VOLUMES, on_volumes)
