"""What happens to machines, containers and volumes behind the back of Kubernetes."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from .pods import Pod
from .shell import folder, sh

MACHINE_SCRIPT = Path(__file__).parent.parent / "cluster" / "machine"


def _at_machine(action: str, machine: str, *words: str) -> None:
    sh(" ".join([str(MACHINE_SCRIPT), action, machine.removeprefix("machine"), *words]))


@contextmanager
def machines_off(machines: list[str]) -> Iterator[None]:
    for machine in machines:
        _at_machine("off", machine)
    try:
        yield
    finally:
        for machine in machines:
            _at_machine("on", machine)


def kill_container(pod: Pod) -> None:
    """Kubernetes then starts another container in the same pod."""
    _at_machine("signal", pod.machine, pod.container, "SIGKILL")


def kill_pod(pod: Pod) -> None:
    """The pod goes, and its node says no word to the cluster."""
    # Frozen, the node can react neither to the hook nor to SIGTERM. Killed first, it would be restarted.
    _at_machine("signal", pod.machine, pod.container, "SIGSTOP")
    sh(f"kubectl delete pod {pod.name} --wait=false")
    kill_container(pod)


def erase_volume(pod: str) -> None:
    volume = sh(f"kubectl get pvc data-{pod} --output jsonpath={{.spec.volumeName}}")
    # One rename takes all files at once, even from a node that keeps writing.
    erased = folder("WORK") / f"erased-{volume}"
    (folder("WORK") / "volumes" / volume / "node").rename(erased)
    shutil.rmtree(erased, ignore_errors=True)
