"""A machine: systemd as pid 1 in systemd-nspawn, with an address and a writable layer over the shared Debian tree."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

from waiting import PATIENCE_S, Failed, require, wait_until

CGROUPS = Path("/sys/fs/cgroup")
OPERATOR_FOLDER = "/srv"


def host(line: str) -> None:
    subprocess.run(line.split(), check=True)


def mount(*arguments: str | Path) -> None:
    subprocess.run(["mount", *arguments], check=True)


def prepare_namespaces(folder: Path) -> None:
    """Hides the real machine's /run and cgroups, and creates the switch between the machines."""
    # Anywhere else, these mounts and links would change the real machine.
    require(os.getpid() == 1, "start the tests with the script `run`")

    mount("-t", "tmpfs", "tmpfs", "/run")
    mount("-t", "tmpfs", "tmpfs", folder)
    # The kernel refuses to mount a file system directly on itself.
    mount("-t", "tmpfs", "tmpfs", CGROUPS)
    mount("-t", "cgroup2", "cgroup2", CGROUPS)

    host("ip link add switch type bridge")
    host("ip link set switch up")


class Machine:
    def __init__(self, number: int, tree: Path, folder: Path) -> None:
        self.name = f"m{number}"
        self.ip = f"10.0.0.{number}"
        self.network = Path("/run/netns") / self.name
        self.tree = tree
        self.folder = folder / self.name
        self.root = self.folder / "root"
        self.cgroup = CGROUPS / self.name
        self.nspawn: subprocess.Popen[bytes] | None = None

        host(f"ip netns add {self.name}")
        host(f"ip link add {self.name} type veth peer name eth0 netns {self.name}")
        host(f"ip link set {self.name} master switch up")
        host(f"ip -n {self.name} address add {self.ip}/24 dev eth0")
        host(f"ip -n {self.name} link set eth0 up")
        host(f"ip -n {self.name} link set lo up")
        self._create_disk()

    def boot(self) -> None:
        """Each boot has a new boot id, so a node takes a `power_off` before it for a power loss."""
        self.cgroup.mkdir()
        enter_cgroup = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.cgroup / "cgroup.procs")]
        nspawn = [
            *["systemd-nspawn", "--boot", f"--directory={self.root}", f"--machine={self.name}"],
            *["--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--timezone=off"],
            *["--console=pipe", f"--network-namespace-path={self.network}", "systemd.mask=console-getty.service"],
        ]
        environment = {"PATH": os.environ["PATH"], "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"}
        with (self.folder / "console").open("wb") as console:
            self.nspawn = subprocess.Popen(
                enter_cgroup + nspawn, env=environment, stdin=subprocess.DEVNULL, stdout=console, stderr=console
            )
        wait_until(f"{self.name} has booted", self._has_booted)

    def power_off(self) -> None:
        """Ends all processes at once."""
        pid = self._pid_of_systemd()
        if self.nspawn is None or pid is None:
            raise Failed(f"{self.name} is off already")
        os.kill(pid, signal.SIGKILL)
        self.nspawn.wait(PATIENCE_S)
        self.nspawn = None

        for cgroup, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(cgroup)

    def replace_disk(self) -> None:
        subprocess.run(["umount", self.root], check=True)
        shutil.rmtree(self.folder)
        self._create_disk()

    def operator_file(self, name: str) -> Path:
        """A file in the folder in which the commands run."""
        return self.root / OPERATOR_FOLDER.lstrip("/") / name

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs shell commands as root, up to the first command that fails."""
        enter = ["nsenter", f"--target={self._pid_of_systemd()}", "--all", "--root", "--wd"]
        shell = ["env", "-i", "PATH=/usr/local/bin:/usr/bin:/usr/sbin", "bash", "-ec", f"cd {OPERATOR_FOLDER}\n{script}"]
        return subprocess.run(
            enter + shell, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False
        )

    def run(self, script: str) -> str:
        """As `attempt`, for commands that must succeed. Returns their output."""
        done = self.attempt(script)
        require(done.returncode == 0, f"on {self.name}, this failed:\n{script}\n{done.stdout}{done.stderr}")
        return done.stdout.strip()

    def _create_disk(self) -> None:
        for part in "root", "changes", "work":
            (self.folder / part).mkdir(parents=True)
        layers = f"lowerdir={self.tree},upperdir={self.folder}/changes,workdir={self.folder}/work"
        mount("-t", "overlay", "overlay", "-o", layers, self.root)
        self.root.chmod(0o755)

    def _pid_of_systemd(self) -> int | None:
        try:
            # A child of systemd is in this cgroup too, for a moment.
            return min(map(int, (self.cgroup / "payload/init.scope/cgroup.procs").read_text().split()))
        except (FileNotFoundError, ValueError):
            return None

    def _has_booted(self) -> bool:
        if self.nspawn is None or self.nspawn.poll() is not None:
            raise Failed(f"this machine cannot run systemd-nspawn:\n{(self.folder / 'console').read_text()}")
        if self._pid_of_systemd() is None:
            return False
        return self.attempt("systemctl is-system-running").stdout.strip() in ("running", "degraded")
