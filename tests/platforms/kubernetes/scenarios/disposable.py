"""A Deployment of disposable members beside the voters."""

from support import faults, manual, members
from support.checks import PATIENCE_S, eventually, require
from support.pods import Pod, await_rollout, pod, pods
from support.shell import sh
from support.voters import FIRST_POD, Voters

APP = "tabularaft-members"
# The default of `membership.down_after_ms`.
DOWN_AFTER_S = 120
REUSED_ADDRESSES_MIN = 3
KILL_ROUNDS_MAX = 6


def scale_while_pods_are_killed() -> None:
    deploy, grow, shrink = manual.blocks(manual.SCALING_SERVICES, "On Kubernetes")
    voters = Voters()
    manual.follow(deploy)

    with voters.writing(APP):
        manual.follow(grow)
        killed = _kill_pods_until_addresses_are_reused()
        _require_that_the_dead_disturb_nothing(killed)
        _kill_a_container()

        manual.follow(shrink)
        _await_ready_pods(3)

    # While the leader waits to remove the dead members, a rollout fails no request.
    with voters.writing(APP) as traffic:
        sh(f"kubectl rollout restart deployment/{APP}")
        await_rollout(f"deployment/{APP}")
        _await_ready_pods(3)

    traffic.require_no_failure()
    voters.require_health_and_all_writes(patience_s=DOWN_AFTER_S + PATIENCE_S)


def _await_ready_pods(count: int) -> list[Pod]:
    def are_ready() -> None:
        present = pods(APP)
        ready = [it for it in present if it.ready_at and not it.is_deleted]
        require(len(present) == len(ready) == count, f"{len(ready)} of {len(present)} pods are ready, not {count}")

    eventually(are_ready)
    return pods(APP)


def _kill_pods_until_addresses_are_reused() -> list[Pod]:
    """Each round kills one pod on each machine. Returns the killed pods."""
    killed: list[Pod] = []
    running = _await_ready_pods(9)

    for _ in range(KILL_ROUNDS_MAX):
        oldest_on_each_machine = {it.machine: it for it in sorted(running, key=lambda it: str(it.started_at), reverse=True)}
        for victim in oldest_on_each_machine.values():
            faults.kill_pod(victim)
            killed.append(victim)

        running = _await_ready_pods(9)
        reused = {it.address for it in running} & {it.address for it in killed}
        if len(reused) >= REUSED_ADDRESSES_MIN:
            break

    print(f"{len(killed)} pods were killed, and new pods have {len(reused)} of their addresses")
    require(len(reused) >= REUSED_ADDRESSES_MIN, "too few addresses were reused, so the scenario shows nothing about that")
    return killed


def _require_that_the_dead_disturb_nothing(killed: list[Pod]) -> None:
    members.admin(FIRST_POD, "verify")
    members.admin(FIRST_POD, "table create beside_the_dead --copy ram --field id:u64 --key id")

    report = members.status(FIRST_POD)
    listed = {members.pod_of(node["name"]) for node in report["nodes"]}
    require(listed & {it.name for it in killed}, "no killed pod is a member any more, so the checks show nothing")
    require(not report["warnings"], f"the status warns: {report['warnings']}")
    require(not report.get("next_step"), f"the status advises: {report.get('next_step')}")


def _kill_a_container() -> None:
    """The next container has the same name and the same address, but nothing else of the former member."""
    victim = pods(APP)[0]
    faults.kill_container(victim)

    def is_back() -> None:
        now = pod(victim.name)
        require(now.restarts > victim.restarts and now.ready_at, f"{victim.name} is not back")

    eventually(is_back)
