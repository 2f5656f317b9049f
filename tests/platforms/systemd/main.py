"""Takes one cluster through all scenarios, and checks the cluster after each. The script `run` starts this program."""

import subprocess
import sys
import time
from pathlib import Path

import recoveries
import routines
from machine import prepare_namespaces
from three_nodes import Cluster
from waiting import Failed

SCENARIOS = [
    routines.the_first_start,
    routines.a_reload,
    routines.a_rolling_restart,
    routines.a_killed_leader,
    routines.a_killed_machine,
    routines.a_lost_data_directory,
    recoveries.a_node_whose_data_is_damaged,
    recoveries.a_file_that_an_older_release_left_to_root,
    recoveries.a_majority_of_the_voters_is_lost,
    recoveries.all_volumes_were_rolled_back,
]


def show_nodes(cluster: Cluster) -> None:
    for node in cluster.nodes:
        if node.machine.nspawn is not None:
            status = node.machine.attempt(node.variables + "store-admin cluster status 2>&1").stdout
            print(f"\n--- {node.name}", *node.journal()[-20:], status, sep="\n")


def main(tree: Path, folder: Path, program: Path) -> int:
    prepare_namespaces(folder)
    cluster = Cluster(tree, folder, program)

    for scenario in SCENARIOS:
        name, started = scenario.__name__.replace("_", " "), time.monotonic()
        try:
            scenario(cluster)
            cluster.check()
        except (Failed, subprocess.TimeoutExpired) as failure:
            show_nodes(cluster)
            print(f"\nFAILED  {name}: {failure}")
            return 1

        writes = len(cluster.writers.acknowledged())
        print(f"ok  {name}: {time.monotonic() - started:.0f} s, {writes} acknowledged writes so far", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main(*map(Path, sys.argv[1:])))
