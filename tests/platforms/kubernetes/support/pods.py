"""The pods of the current namespace. Each pod has one container."""

import json
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from .shell import sh


@dataclass(frozen=True)
class Pod:
    name: str
    machine: str
    address: str
    is_deleted: bool
    restarts: int
    # The id of the running container, and the start of that container. Empty and None while no container runs.
    container: str
    started_at: datetime | None
    # None while the pod is not ready.
    ready_at: datetime | None


def pods(app: str | None = None) -> list[Pod]:
    """All pods, or those whose label `app.kubernetes.io/name` is `app`."""
    selector = f"--selector app.kubernetes.io/name={app}" if app else ""
    return [_parse(item) for item in json.loads(sh(f"kubectl get pods {selector} --output json"))["items"]]


def pod(name: str) -> Pod:
    return _parse(json.loads(sh(f"kubectl get pod {name} --output json")))


def await_rollout(workload: str) -> None:
    sh(f"kubectl rollout status {workload}")


def _parse(item: dict[str, Any]) -> Pod:
    status = item["status"]
    [container] = status.get("containerStatuses", [{}])
    running = container.get("state", {}).get("running")
    ready = [it for it in status.get("conditions", []) if (it["type"], it["status"]) == ("Ready", "True")]

    return Pod(
        name=item["metadata"]["name"],
        machine=item["spec"].get("nodeName", ""),
        address=status.get("podIP", ""),
        is_deleted="deletionTimestamp" in item["metadata"],
        restarts=container.get("restartCount", 0),
        container=container["containerID"].removeprefix("containerd://") if running else "",
        started_at=datetime.fromisoformat(running["startedAt"]) if running else None,
        ready_at=datetime.fromisoformat(ready[0]["lastTransitionTime"]) if ready else None,
    )
