"""What happens to a service without a recovery: its start, restarts, and failures that heal by themselves."""

import json

from manual import Section
from node import DATA_DIR
from three_nodes import Cluster
from waiting import require, wait_until


def the_first_start(cluster: Cluster) -> None:
    first, *others = cluster.nodes
    cluster.set_up(first)
    require(first.unit("ActiveState") == "active", "the start must end without a quorum")
    wait_until("the unit says what its node waits for", lambda: "1 of the 3 expected nodes" in first.unit("StatusText"))

    for node in others:
        cluster.set_up(node)
    cluster.await_three_voters()
    wait_until("the unit says that its node is ready", lambda: first.unit("StatusText").startswith("ready"))

    user = first.run(f"stat --format %u /proc/{first.unit('MainPID')}")
    require(user != "0", "the node runs as root")

    journal = first.journal()
    require(any(line.startswith("waiting for") for line in journal), "the journal lacks the lines of stdout")
    require(any(json.loads(line) for line in journal if line.startswith("{")), "the journal lacks the log")
    cluster.start_writers()


def a_reload(cluster: Cluster) -> None:
    node = cluster.nodes[0]
    process = node.unit("MainPID")

    node.run("systemctl reload tabularaft")
    cluster.writers.await_progress()
    require(node.unit("MainPID") == process, "the reload has ended the node")


def a_rolling_restart(cluster: Cluster) -> None:
    commands = Section("deployment.md", "Rolling restarts under systemd").block("store-admin node drain")

    for node in cluster.nodes:
        others = [writer for writer in cluster.writers.each if writer.machine is not node.machine]
        for writer in others:
            writer.failures.clear()
        process = node.unit("MainPID")

        node.run(commands)
        cluster.writers.await_progress()

        require(node.unit("MainPID") != process, f"{node.name} has not restarted")
        require(not any("Failed with result" in line for line in node.journal()), f"{node.name} has not stopped cleanly")
        failures = [failure for writer in others for failure in writer.failures]
        require(not failures, f"the restart of {node.name} has failed writes at other nodes: {failures[:3]}")


def a_killed_leader(cluster: Cluster) -> None:
    leader = cluster.leader()
    leader.run(f"kill -KILL {leader.unit('MainPID')}")
    wait_until("systemd restarts the node", lambda: leader.unit("NRestarts") == "1")


def a_killed_machine(cluster: Cluster) -> None:
    leader = cluster.leader()
    leader.machine.power_off()
    for writer in cluster.writers.each:
        if writer.machine is not leader.machine:
            writer.await_progress()

    leader.machine.boot()


def a_lost_data_directory(cluster: Cluster) -> None:
    cluster.nodes[1].run(f"""
        systemctl stop tabularaft
        rm -r $(realpath {DATA_DIR})
        systemctl start tabularaft
    """)
