"""Gives a scenario a Kubernetes namespace and a folder, and frees the machines afterwards."""

import shutil
from collections.abc import Iterator
from contextlib import AbstractContextManager, chdir, contextmanager, suppress

from . import faults
from .background import repeating
from .checks import Failure, eventually, require
from .pods import pods
from .shell import folder, sh


@contextmanager
def of_its_own(name: str) -> Iterator[None]:
    """The current folder has the operator's copy of the manifests."""
    operators_folder = folder("WORK") / "scenarios" / name
    shutil.copytree(folder("DEPLOY_UNDER_TEST"), operators_folder)
    sh(f"kubectl create namespace {name} && kubectl config set-context --current --namespace {name}")

    with chdir(operators_folder), _keeping_logs():
        try:
            yield
        finally:
            _end_all_pods()
            sh("kubectl uncordon --selector topology.kubernetes.io/zone")


def create_secrets(name: str) -> None:
    """The two Secrets that the top of each manifest asks for. The certificate stays in `tls.crt`, for the clients."""
    sh('"$STORE_ADMIN_UNDER_TEST" secret new cluster.secret')
    sh(
        f"openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN={name}"
        " -addext basicConstraints=CA:FALSE -keyout tls.key -out tls.crt"
    )
    sh(f"kubectl create secret generic {name} --from-file=cluster.secret")
    sh(f"kubectl create secret tls {name}-tls --cert=tls.crt --key=tls.key")


def service_address(name: str) -> str:
    return sh(f"kubectl get service {name} --output jsonpath={{.spec.clusterIP}}")


def print_state() -> None:
    """Shows what an operator would look at after a failure."""
    commands = ["kubectl get pods --output wide", "kubectl events --types Warning | tail -n 15"]
    running = [pod.name for pod in pods() if pod.container]
    commands += [f"kubectl exec {name} -- store-admin cluster status" for name in running[:1]]
    commands += [f"kubectl logs {pod.name} --tail 4" for pod in pods()]

    for command in commands:
        try:
            print(f"$ {command}\n{sh(command)}")
        except Failure as failure:
            print(failure)


def _end_all_pods() -> None:
    def none_is_left() -> None:
        left = pods()
        # A shorter grace period does not end a hook that already waits.
        for pod in left:
            with suppress(Failure):
                faults.kill_container(pod)
        require(not left, f"these pods do not end: {left}")

    sh("kubectl delete statefulsets,deployments --all")
    eventually(none_is_left)


def _keeping_logs() -> AbstractContextManager[None]:
    """The kubelet deletes a log with its pod, so each log gets a second link."""
    work = folder("WORK")

    def link_logs() -> None:
        with suppress(FileNotFoundError):
            for log in work.glob("machine*/log/pods/*/*/*.log"):
                with suppress(FileExistsError):
                    (work / "logs" / f"{log.parent.parent.name}_{log.name}").hardlink_to(log)

    return repeating(link_logs, pause_s=1)
