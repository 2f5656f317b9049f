"""What the nodes say about their cluster, through `store-admin` in a pod."""

import json
from typing import Any

from .checks import PATIENCE_S, eventually, require
from .pods import pods
from .shell import sh


def admin(pod: str, command: str) -> str:
    return sh(f"kubectl exec {pod} -- store-admin {command}")


def status(pod: str) -> Any:
    return json.loads(admin(pod, "cluster status --json"))


def pod_of(member_name: str) -> str:
    return member_name.partition("@")[0]


def make_leader(pod: str) -> None:
    admin(pod, f"cluster transfer-leader {status(pod)['node']}")


def await_health(pod: str, voters: int, patience_s: float = PATIENCE_S) -> None:
    """Waits until the members are exactly the namespace's pods, all ready and without a warning. Then compares all copies."""

    def is_healthy() -> None:
        present = pods()
        unready = [it.name for it in present if it.is_deleted or not it.ready_at]
        require(not unready, f"these pods are not ready: {unready}")

        report = status(pod)
        members = sorted((pod_of(node["name"]), node["state"]) for node in report["nodes"])
        require(members == sorted((it.name, "running") for it in present), f"the members are not the pods: {members}")

        voting = [node["name"] for node in report["nodes"] if node["role"] == "voter"]
        require(len(voting) == voters, f"the voters are {voting}")
        require(report["may_fail"] == (voters - 1) // 2, f"{report['may_fail']} voters may fail")
        require(not report["warnings"], f"the status warns: {report['warnings']}")
        require(not report.get("next_step"), f"the status advises: {report.get('next_step')}")

    eventually(is_healthy, patience_s)
    admin(pod, "verify")
