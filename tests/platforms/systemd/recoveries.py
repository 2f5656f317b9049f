"""The runbooks of the troubleshooting page, which root follows with the printed commands."""

import re

from manual import Section, adapted
from node import DATA_DIR, Node
from three_nodes import RAM_TABLE, Cluster
from waiting import Failed, require, wait_until
from writers import TABLE


def rebuild(node: Node, peer: Node) -> None:
    commands = Section("deployment.md", "Recovery under systemd").block("systemctl stop")
    node.run(adapted(commands, {"10.0.0.2:7100": peer.address}))


def recover_with(survivor: Node, section: Section) -> None:
    command = section.command("store-admin recover --data-dir n1 --keep n1@localhost --yes")
    survivor.run(adapted(command, {"--data-dir n1": f"--data-dir {DATA_DIR}", "n1@localhost": survivor.name}))

    survivor.run("systemctl start tabularaft")
    survivor.await_ready()


def a_node_whose_data_is_damaged(cluster: Cluster) -> None:
    node, peer, _ = cluster.nodes
    node.run(f"systemctl stop tabularaft; shred --exact --iterations 1 {DATA_DIR}/tables.redb")

    node.refusal("systemctl start tabularaft")
    wait_until("the journal names the remedy", lambda: "recover --from-cluster" in node.last_error())
    rebuild(node, peer)


def a_file_that_an_older_release_left_to_root(cluster: Cluster) -> None:
    node = cluster.nodes[2]
    node.run(f"systemctl stop tabularaft; chown 0:0 {DATA_DIR}/identity")

    node.refusal("systemctl start tabularaft")
    wait_until("the journal names the owner", lambda: "belongs to user 0" in node.last_error())
    remedy = re.search(r"`(chown [^`]*)`", node.last_error())
    if remedy is None:
        raise Failed(f"the error names no remedy: {node.last_error()}")

    # systemd keeps trying, so the node needs no start.
    node.run(remedy[1])


def a_majority_of_the_voters_is_lost(cluster: Cluster) -> None:
    section = Section("failures.md", "A majority of the voters is lost")
    survivor, *lost = cluster.nodes
    survivor.run(f"""store-admin put {RAM_TABLE} '{{"id":1}}'""")

    # A recovery may lose what the survivor has missed, so this survivor has missed nothing.
    with cluster.writers.paused():
        acknowledged = cluster.writers.acknowledged()
        wait_until("the survivor has all writes", lambda: acknowledged <= survivor.ids(TABLE, read="local"))
        for node in lost:
            node.machine.power_off()
            node.machine.replace_disk()

    placeholders = {"NAME": "survivor", "ADDRESS": survivor.address}
    survivor.run(adapted(section.command("store-admin backup NAME.backup"), placeholders))
    survivor.run("systemctl stop tabularaft")

    dry_run = section.command("store-admin recover --data-dir DIR --keep NAME@HOST")
    report = survivor.refusal(adapted(dry_run, {"DIR": DATA_DIR, "NAME@HOST": survivor.name}))
    require("nothing was changed: give --yes" in report, f"the dry run says: {report}")
    survivor.run(f"store-admin backup directory.backup --data-dir {DATA_DIR}")

    recover_with(survivor, section)
    survivor.run(adapted(section.command("store-admin restore NAME.backup"), placeholders))
    require(survivor.ids(RAM_TABLE) == {1}, "the ram table was not restored")

    for node in lost:
        cluster.set_up(node)


def all_volumes_were_rolled_back(cluster: Cluster) -> None:
    first, *others = cluster.nodes

    with cluster.writers.paused():
        in_snapshots = first.ids(TABLE)
        for node in cluster.nodes:
            node.run(f"systemctl stop tabularaft; cp -a {DATA_DIR}/. snapshot")
        for node in cluster.nodes:
            node.run("systemctl start tabularaft")
    cluster.check()

    with cluster.writers.paused():
        for node in cluster.nodes:
            node.run(f"systemctl stop tabularaft; find {DATA_DIR}/ -mindepth 1 -delete; cp -a snapshot/. {DATA_DIR}/")
        cluster.writers.give_up(cluster.writers.acknowledged() - in_snapshots)

    recover_with(first, Section("failures.md", "All volumes were rolled back"))
    for node in others:
        rebuild(node, first)
