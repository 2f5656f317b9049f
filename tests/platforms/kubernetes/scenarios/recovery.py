"""Each section of the page on recovery, with its commands as printed."""

import json
import re
from pathlib import Path

from support import faults, manual, members, s3
from support.checks import eventually, require, throughout
from support.pods import pods
from support.shell import sh
from support.voters import FIRST_POD, Voters

BACKUPS = f"s3://{s3.BUCKET}/shop"
SURVIVOR = "tabularaft-1"


def lost_volume() -> None:
    voters = Voters()

    with voters.writing() as traffic:
        faults.erase_volume("tabularaft-1")
        manual.follow_section(manual.RECOVERY, "One volume is lost")

    traffic.require_no_failure()
    voters.require_health_and_all_writes()


def lost_majority() -> None:
    save, stop, recover, restart, grow = manual.blocks(manual.RECOVERY, "A majority of the voters is lost")
    voters = Voters()
    lost = [pod.machine for pod in pods() if pod.name != SURVIVOR]
    # A recovery loses what the survivor lacks. Only the leader is sure to have each acknowledged write.
    members.make_leader(SURVIVOR)

    with voters.writing() as traffic:
        with faults.machines_off(lost):
            eventually(lambda: require(not members.status(SURVIVOR)["ready"], "the survivor is still ready"))
            manual.follow(save)
            manual.follow(stop, {"LOST_MACHINES": " ".join(lost)})

            [name] = re.findall(r"^node +([^\s,]+)", Path("status.txt").read_text(), re.MULTILINE)
            manual.follow(recover, {"NAME": name})
            manual.follow(restart)
            traffic.await_more()
            manual.follow(grow)

        # The machines return as replacements: their former volumes belong to no claim any more.
        sh(f"kubectl uncordon {' '.join(lost)}")
        members.await_health(SURVIVOR, voters=3)

    voters.require_health_and_all_writes()


def lost_everything() -> None:
    delete, start, form, finish = manual.blocks(manual.RECOVERY, "Everything is lost")

    with s3.server() as variables:
        _schedule_backups(variables)
        voters = Voters()
        with voters.writing():
            pass
        _await_backup_after(members.status(FIRST_POD)["committed"])

        for pod in pods():
            faults.erase_volume(pod.name)
        manual.follow(delete)
        manual.follow(start)
        throughout(5, lambda: require(not any(pod.ready_at for pod in pods()), "an empty node is ready"))

        manual.follow(form, {"s3://BUCKET/PREFIX": BACKUPS})
        voters.ledger.token = voters.create_token()
        with voters.writing() as traffic:
            manual.follow(finish)

        traffic.require_no_failure()
        voters.require_health_and_all_writes()


def _schedule_backups(variables: dict[str, str]) -> None:
    """Edits the operator's copy of the manifest."""
    manifest = Path("kubernetes.yaml")
    item = "\n            - "
    environment = "".join(f'{item}{{name: {name}, value: "{value}"}}' for name, value in variables.items())
    flags = f"{item}--backup-to={BACKUPS}{item}--backup-every=10s"

    text = manifest.read_text().replace("  env:", f"  env:{environment}")
    manifest.write_text(text.replace(f"{item}run", f"{item}run{flags}"))


def _await_backup_after(log_index: int) -> None:
    def exists() -> None:
        newest = json.loads(members.admin(FIRST_POD, f"backup-info {BACKUPS} --json"))
        require(newest["log_index"] >= log_index, f"the newest backup is older than log index {log_index}: {newest}")

    eventually(exists)
