"""The three voters of kubernetes.yaml, with a disc table and a ram table."""

from contextlib import AbstractContextManager

from . import members, namespace
from .checks import PATIENCE_S
from .pods import await_rollout, pods
from .shell import sh
from .writers import DISC_TABLE, RAM_TABLE, Ledger, Traffic

STATEFUL_SET = "statefulset/tabularaft"
FIRST_POD = "tabularaft-0"


class Voters:
    def __init__(self) -> None:
        """Deploys the manifest as the manual says."""
        namespace.create_secrets("tabularaft")
        sh("kubectl apply -f kubernetes.yaml")
        await_rollout(STATEFUL_SET)
        members.await_health(FIRST_POD, voters=3)

        for table, copy in [(DISC_TABLE, "disc"), (RAM_TABLE, "ram")]:
            members.admin(FIRST_POD, f"table create {table} --kind ordered-set --copy {copy} --field id:u64 --key id")
        self.ledger = Ledger(self.create_token())

    def create_token(self) -> str:
        return members.admin(FIRST_POD, "token create writers --role write")

    def writing(self, service: str = "tabularaft") -> AbstractContextManager[Traffic]:
        return self.ledger.writing(namespace.service_address(service))

    def require_health_and_all_writes(self, voters: int = 3, patience_s: float = PATIENCE_S) -> None:
        """Each pod of the namespace must have each acknowledged write."""
        members.await_health(FIRST_POD, voters, patience_s)
        for pod in pods():
            self.ledger.require_all_writes_at(pod.address)
