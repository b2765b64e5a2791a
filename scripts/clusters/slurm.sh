#!/bin/bash
# A real Slurm for tests: slurmctld on the host "control", which is also the login node, and NODES slurmd. See hosts.sh.
#
#   slurm.sh install | up | down
#   slurm.sh as-user control sbatch job.sh
#   slurm.sh on control scontrol update nodename=node2 state=drain reason=test
#   slurm.sh quota 3                     allows the user so many nodes at a time, before the first job
#   slurm.sh power-off node1 | power-on node1
set -euo pipefail

NODES=${NODES:-3}
STATE=${STATE:-/var/tmp/muster-slurm}
TOOLS=/var/tmp/muster-slurm-tools
NETWORK=10.76.0
NAME_SERVER=127.0.0.1 # No name server runs. Another host would refuse only one lookup a second, and let further lookups time out.
export PATH=/usr/sbin:/usr/bin:/sbin:/bin:$PATH
. "$(dirname "$(readlink -f "$0")")/hosts.sh"

install() {
  install_debian slurmctld slurmd slurm-client slurmdbd mariadb-server munge iproute2 util-linux
  [[ -x $TOOLS/bin/apptainer ]] || micromamba create -q -y -p "$TOOLS" -c conda-forge apptainer
}

prepare_host() { mount --bind "$STATE/etc" /etc/slurm; }

configure() {
  mkdir "$STATE/etc"
  (umask 077 && head -c 128 /dev/urandom >"$STATE/munge.key")
  cat >"$STATE/etc/slurm.conf" <<END
ClusterName=local
SlurmctldHost=control
SlurmUser=root
StateSaveLocation=/var/lib/slurmctld
SlurmdSpoolDir=/var/lib/slurmd
MailProg=/bin/true
ProctrackType=proctrack/cgroup
TaskPlugin=task/cgroup
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=2048
PropagateResourceLimits=NONE
ReturnToService=2
# By default SIGKILL follows SIGTERM after 30 s, a silent node is down after 300 s, a requeued job waits 120 s, and the
# queue is checked every 60 s.
KillWait=15
SlurmdTimeout=30
AuthInfo=cred_expire=5
SchedulerParameters=sched_interval=1,batch_sched_delay=0
JobCompType=jobcomp/filetxt
JobCompLoc=$STATE/control/jobs.log
SlurmdParameters=config_overrides
NodeName=node[1-$NODES] CPUs=2 RealMemory=4096
PartitionName=all Nodes=ALL Default=YES State=UP
END
  printf '%s\n' ConstrainRAMSpace=yes CgroupPlugin=cgroup/v1 >"$STATE/etc/cgroup.conf"
}

start_munge() { # HOST
  on "$1" sh -ec 'mkdir -m 755 /run/munge; install -m 600 "$0" /run/munge/key' "$STATE/munge.key"
  daemon "$1" munged --foreground --key-file /run/munge/key --seed-file /run/munge/seed
  await 10 "munge on $1" on "$1" munge -n
}

start_node() {
  start_munge "node$1"
  daemon "node$1" slurmd -D
}

all_idle() { [[ $(on control sinfo -h -o '%D %t') == "$NODES idle" ]]; }

up() {
  local n
  begin
  configure
  make_hosts
  start_munge control
  daemon control slurmctld -D
  await 30 slurmctld on control sinfo
  for n in $(seq "$NODES"); do start_node "$n"; done
  await 60 "the nodes" all_idle
}

quota() { # NODES: Slurm enforces limits only with its accounting database
  . "$STATE/settings"
  on control mariadb-install-db --no-defaults --user=root --datadir=/var/lib/mysql >"$STATE/control/install-db.log"
  daemon control mariadbd --no-defaults --user=root --datadir=/var/lib/mysql --socket=/run/mysql.sock \
    --bind-address=127.0.0.1 --skip-grant-tables
  await 60 MariaDB on control mariadb --socket=/run/mysql.sock -e 'select 1'
  (umask 077 && printf '%s\n' DbdHost=control SlurmUser=root StorageType=accounting_storage/mysql StorageHost=127.0.0.1 \
    >"$STATE/etc/slurmdbd.conf")
  printf '%s\n' AccountingStorageType=accounting_storage/slurmdbd AccountingStorageHost=control \
    AccountingStorageEnforce=associations,limits >>"$STATE/etc/slurm.conf"
  daemon control slurmdbd -D
  await 60 slurmdbd on control sacctmgr -i add cluster local
  on control sacctmgr -i add account team
  on control sacctmgr -i add user user account=team GrpTRES="node=$1"
  on control scontrol shutdown slurmctld
  await 30 "the end of slurmctld" on control sh -c '! pgrep -x slurmctld'
  daemon control slurmctld -D
  await 60 "the nodes" all_idle
}

if [[ ${1:-} == quota ]]; then
  quota "$2"
else
  main "$@"
fi
