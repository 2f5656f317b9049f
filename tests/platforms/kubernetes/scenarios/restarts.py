"""Pods start and stop on purpose."""

import json
import socket
import time

from support import manual, members
from support.checks import Failure, eventually, require, throughout
from support.pods import Pod, await_rollout, pod, pods
from support.shell import sh
from support.voters import FIRST_POD, STATEFUL_SET, Voters
from support.writers import RAM_TABLE

ROLLOUTS = 5
READY_WITHIN_S = 10
# Longer than the 90 s after which the hook of release 0.1.5 gave up. The scenario cannot wait for the whole hour.
POD_IS_MISSING_FOR_S = 100
ALL_STOP_WITHIN_S = 45


def first_start() -> None:
    voters = Voters()
    with voters.writing() as traffic:
        started = pods()
        require(len({it.machine for it in started}) == 3, f"two voters share a machine: {started}")
        require(not any(it.restarts for it in started), f"a container has restarted: {started}")

    log = manual.follow_section(manual.DEPLOYMENT, "Reading the log")
    require(all("level" in json.loads(line) for line in log.splitlines()), f"not all of this is the log:\n{log}")

    traffic.require_no_failure()
    voters.require_health_and_all_writes()


def rollouts() -> None:
    voters = Voters()
    seconds_until_ready: list[float] = []
    outdated_answers = 0

    with voters.writing() as traffic:
        for _ in range(ROLLOUTS):
            before = {it.container for it in pods()}
            sh(f"kubectl rollout restart {STATEFUL_SET}")
            await_rollout(STATEFUL_SET)

            for restarted in pods():
                require(restarted.container not in before, f"{restarted.name} has not restarted")
                seconds_until_ready.append(_seconds_until_ready(restarted))
                outdated_answers += _address_in_dns(restarted) != restarted.address

    print(f"seconds from a container's start until its pod was ready: {seconds_until_ready}")
    print(f"DNS was outdated for {outdated_answers} ready pods")
    voters.require_health_and_all_writes()
    traffic.require_no_failure()
    require(max(seconds_until_ready) <= READY_WITHIN_S, f"a pod was not ready within {READY_WITHIN_S} s")
    require(outdated_answers, "DNS was never outdated, so the scenario shows nothing about its caches")


def eviction() -> None:
    """The leader's machine is drained. The disruption budget refuses a second eviction until the pod is back."""
    voters = Voters()
    leader = pod(members.pod_of(members.status(FIRST_POD)["leader"]))
    other = next(it for it in pods() if it.name != leader.name)

    with voters.writing() as traffic:
        sh(f"kubectl drain {leader.machine} --delete-emptydir-data")
        refusal = sh(f"! kubectl drain {other.machine} --delete-emptydir-data --timeout 3s 2>&1")
        require("disruption budget" in refusal, f"the second drain has failed for another reason: {refusal}")
        traffic.await_more()

        sh(f"kubectl uncordon {leader.machine} {other.machine}")
        members.await_health(other.name, voters=3)

    traffic.require_no_failure()
    voters.require_health_and_all_writes()


def rollout_beside_missing_pod() -> None:
    """A rollout deletes the last pod although the first pod is missing. The hook keeps the last pod's node running."""
    voters = Voters()
    missing, last = pod(FIRST_POD), pod("tabularaft-2")

    def last_node_still_runs() -> None:
        require(pod(last.name).container == last.container, f"{last.name} has stopped while {missing.name} is missing")

    with voters.writing() as traffic:
        sh(f"kubectl drain {missing.machine} --delete-emptydir-data")
        sh(f"kubectl rollout restart {STATEFUL_SET}")
        eventually(lambda: require(pod(last.name).is_deleted, f"the rollout does not delete {last.name}"))
        throughout(POD_IS_MISSING_FOR_S, last_node_still_runs)

        sh(f"kubectl uncordon {missing.machine}")
        await_rollout(STATEFUL_SET)

    traffic.require_no_failure()
    voters.require_health_and_all_writes()


def stop_all() -> None:
    voters = Voters()

    with voters.writing():
        started = time.monotonic()
        manual.follow_section(manual.DEPLOYMENT, "Stopping all pods")
        seconds = time.monotonic() - started
        print(f"all pods have ended after {seconds:.0f} s")
        require(seconds <= ALL_STOP_WITHIN_S, "the hooks have waited for each other")

        voters.ledger.keys[RAM_TABLE].clear()
        sh(f"kubectl scale {STATEFUL_SET} --replicas=3")
        await_rollout(STATEFUL_SET)

    voters.require_health_and_all_writes()


def _seconds_until_ready(restarted: Pod) -> float:
    """Kubernetes records both times in whole seconds."""
    if not restarted.started_at or not restarted.ready_at:
        raise Failure(f"{restarted.name} is not ready after the rollout")
    return (restarted.ready_at - restarted.started_at).total_seconds()


def _address_in_dns(voter: Pod) -> str | None:
    namespace = sh("kubectl config view --minify --output jsonpath={..namespace}")
    try:
        return socket.gethostbyname(f"{voter.name}.tabularaft-nodes.{namespace}.svc.cluster.local.")
    except socket.gaierror:
        return None
