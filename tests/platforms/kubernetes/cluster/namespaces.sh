# shellcheck shell=bash
# Keeps the cluster apart from the real machine. The *sandbox* holds the whole cluster, and each simulated machine has further
# namespaces and cgroups inside the sandbox.

# shellcheck disable=SC2034 # The scripts that read this file use them.
{
    CNI_PLUGINS="${CNI_PLUGINS:-/usr/lib/cni}"
    # The sandbox's own address, where the control plane and the DNS server listen. Machine N has the address 10.77.0.N.
    CONTROL_ADDRESS=10.77.0.100
    MACHINES=(1 2 3)
}

fail() {
    echo "error: $*" >&2
    exit 1
}

# wait_until WHAT COMMAND…
wait_until() {
    local what="$1" deadline="$((SECONDS + 240))" output
    shift
    until output="$("$@" 2>&1)"; do
        [ "$SECONDS" -lt "$deadline" ] || fail "gave up waiting until $what: $output"
        sleep 0.5
    done
}

# The hierarchies of cgroup v1, such as `memory` or `name=systemd`. With cgroup v2 there are none.
v1_hierarchies() {
    grep -q ':memory:' /proc/self/cgroup || return 0
    cut -d: -f2 /proc/self/cgroup | grep .
}

# With cgroup v2, a cgroup that has processes gives its children no controllers. So the parent is the nearest cgroup that does.
v2_parent() {
    local folder
    folder="/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)"
    until [ "$(grep -sowE 'cpu|cpuset|memory|pids' "$folder/cgroup.subtree_control" | wc -l)" -eq 4 ]; do
        [ "$folder" != /sys/fs/cgroup ] || return 1
        folder="${folder%/*}"
    done
    echo "$folder"
}

# The folders in which this process makes its cgroups.
cgroup_parents() {
    local hierarchy
    [ -n "$(v1_hierarchies)" ] || { v2_parent; return; }
    for hierarchy in $(v1_hierarchies); do
        echo "/sys/fs/cgroup/${hierarchy#name=}$(sed -n "s/^[0-9]*:$hierarchy://p" /proc/self/cgroup)"
    done
}

check_cgroups() {
    local parents parent
    parents="$(cgroup_parents)" ||
        fail "no cgroup above this process has cpu, cpuset, memory and pids in its cgroup.subtree_control"
    for parent in $parents; do
        [ -w "$parent" ] || fail "cannot make a cgroup in $parent; a container needs --privileged"
    done
}

# enter_new_cgroup NAME: moves this shell into the cgroup.
enter_new_cgroup() {
    local parent
    for parent in $(cgroup_parents); do
        mkdir -p "$parent/$1"
        # A new cpuset of v1 is empty, and takes no process.
        if [ -e "$parent/cgroup.clone_children" ] && [ -e "$parent/cpuset.cpus" ]; then
            cat "$parent/cpuset.cpus" >"$parent/$1/cpuset.cpus"
            cat "$parent/cpuset.mems" >"$parent/$1/cpuset.mems"
        fi
        # Beside a busy neighbour, the dozens of processes in the cgroup would otherwise get the time of one process.
        [ ! -e "$parent/$1/cpu.shares" ] || echo 4096 >"$parent/$1/cpu.shares"
        [ ! -e "$parent/$1/cpu.weight" ] || echo 400 >"$parent/$1/cpu.weight"
        echo "$BASHPID" >"$parent/$1/cgroup.procs"
    done
}

# remove_cgroup NAME: waits for the end of its processes.
remove_cgroup() {
    local parent
    for parent in $(cgroup_parents); do
        [ ! -d "$parent/$1" ] || wait_until "$parent/$1 is empty" find "$parent/$1" -depth -type d -delete
    done
}

# Shows only the devices of the new network namespace, and only the cgroups below the new cgroup namespace.
mount_own_sys() {
    local hierarchy controller
    mount -t tmpfs hidden /sys
    mount -t sysfs -o ro sysfs /sys

    if [ -z "$(v1_hierarchies)" ]; then
        mount -t cgroup2 cgroup2 /sys/fs/cgroup
        # Only a cgroup without processes can give controllers to its children.
        mkdir -p /sys/fs/cgroup/init
        echo "$BASHPID" >/sys/fs/cgroup/init/cgroup.procs
        for controller in $(</sys/fs/cgroup/cgroup.controllers); do
            echo "+$controller" >/sys/fs/cgroup/cgroup.subtree_control
        done
        return
    fi

    mount -t tmpfs cgroups /sys/fs/cgroup
    for hierarchy in $(v1_hierarchies); do
        mkdir "/sys/fs/cgroup/${hierarchy#name=}"
        mount -t cgroup -o "${hierarchy/#name=/none,name=}" cgroup "/sys/fs/cgroup/${hierarchy#name=}"
    done
}

# The kubelet would change these settings of the whole kernel. It finds its values in plain files instead, and only the
# settings of the network namespace stay writable.
protect_kernel_settings() {
    local setting value
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    while read -r setting value; do
        echo "$value" >"/run/${setting##*/}"
        mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
    done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END
    mount -o remount,bind,ro /proc/sys
}

# The first step of the first process in new namespaces.
furnish_namespaces() {
    [ "$$" -eq 1 ] || fail "only the script \`run\` may start the cluster, because this step would change the real machine"
    mount -t tmpfs run /run
    mount_own_sys
    protect_kernel_settings
    ip link set lo up
    echo 1 >/proc/sys/net/ipv4/ip_forward
}

# start_kube_proxy NAME. With zeros, kube-proxy leaves the kernel's connection tracking as it is.
start_kube_proxy() {
    kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override "$1" --cluster-cidr 10.78.0.0/16 --oom-score-adj 0 \
        --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 \
        >>"$WORK/logs/kube-proxy-$1" 2>&1 &
}
