"""The number of voters changes."""

from support import manual, members
from support.voters import FIRST_POD, Voters


def up_and_down() -> None:
    voters = Voters()

    with voters.writing() as traffic:
        manual.follow_section(manual.DEPLOYMENT, "Scaling up")
        members.await_health(FIRST_POD, voters=5)

        # The hardest node to take away is the leader.
        members.make_leader("tabularaft-4")
        manual.follow_section(manual.DEPLOYMENT, "Scaling down")

    traffic.require_no_failure()
    voters.require_health_and_all_writes()
