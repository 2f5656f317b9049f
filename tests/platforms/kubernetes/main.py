"""Runs the scenarios, one after the other. The script `run` starts this program inside the cluster's sandbox."""

import sys
import time
import traceback
from collections.abc import Callable

from scenarios import broker, disposable, recovery, restarts, scaling
from support import namespace

SCENARIOS: dict[str, Callable[[], None]] = {
    "first-start": restarts.first_start,
    "rollouts": restarts.rollouts,
    "eviction": restarts.eviction,
    "rollout-beside-missing-pod": restarts.rollout_beside_missing_pod,
    "stop-all": restarts.stop_all,
    "scaling": scaling.up_and_down,
    "lost-volume": recovery.lost_volume,
    "lost-majority": recovery.lost_majority,
    "lost-everything": recovery.lost_everything,
    "disposable": disposable.scale_while_pods_are_killed,
    "broker": broker.rollout_with_durable_subscribers,
}


def passes(name: str) -> bool:
    print(f"--- {name}")
    started = time.monotonic()
    has_passed = False

    with namespace.of_its_own(name):
        try:
            SCENARIOS[name]()
            has_passed = True
        except Exception:  # noqa: BLE001 - The other scenarios still run.
            traceback.print_exc(file=sys.stdout)
            namespace.print_state()

    print(f"--- {name}: {'passed' if has_passed else 'FAILED'} in {time.monotonic() - started:.0f} s")
    return has_passed


def main(words: list[str]) -> None:
    if words == ["--list"]:
        print(*SCENARIOS, sep="\n")
        return

    only_checks_names = words[:1] == ["--check"]
    names = list(dict.fromkeys(words[1:] if only_checks_names else words)) or list(SCENARIOS)
    if unknown := [name for name in names if name not in SCENARIOS]:
        sys.exit(f"error: unknown scenario: {' '.join(unknown)}; the scenarios are: {' '.join(SCENARIOS)}")
    if only_checks_names:
        return

    if failed := [name for name in names if not passes(name)]:
        sys.exit(f"error: these scenarios failed: {' '.join(failed)}; set LOG_DIR to keep all logs")
    print(f"{len(names)} of {len(names)} scenarios passed")


if __name__ == "__main__":
    main(sys.argv[1:])
