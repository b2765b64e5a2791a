# Load modules or activate an environment here, unless the shell that submits the job has done so.

# Each node writes its own log and exit code, so neither depends on the node that runs this script.
logs="$PWD/${SLURM_JOB_NAME//\//_}-$SLURM_JOB_ID"
exits="$logs.exits-${SLURM_RESTART_COUNT:-0}"

# One task of a job array has the number of the whole array.
id=$SLURM_JOB_ID
[[ -z $SLURM_ARRAY_JOB_ID ]] || id=${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID

train() {
  : >>"$exits/.started"
  export MUSTER_SHARED_NOTE=$exits/.shared-$SLURMD_NODENAME
  "$@" >>"$logs-$SLURMD_NODENAME.out" 2>&1 &
  local pid=$! code watchers=()
  trap 'kill $pid; free_memory_before_kill &>/dev/null & watchers+=($!)' TERM
  while wait $pid; kill -0 $pid 2>/dev/null; do :; done
  wait $pid
  code=$?
  trap : TERM
  ((${#watchers[@]} == 0)) || kill "${watchers[@]}" 2>/dev/null
  [[ ! -d $(shared_memory) ]] || may_return $code || free_memory
  echo $code >"$exits/$SLURMD_NODENAME"
}

# A run that could not save keeps its snapshots in /dev/shm, where Slurm would leave them to the node's next user.
shared_memory() { grep -sxE '/dev/shm/muster-[^/]+' "$MUSTER_SHARED_NOTE"; }

free_memory() {
  local folder
  folder=$(shared_memory) && [[ -O $folder ]] && rm -rf -- "$folder" &&
    echo "removed the run's shared memory from this node: $folder" >>"$logs-$SLURMD_NODENAME.out"
}

# Whether the job will be requeued, and no other job waits for its nodes.
may_return() {
  [[ $1 =~ ^(75|137|143)$ ]] && ((${SLURM_RESTART_COUNT:-0} < max_requeues)) && [[ $(job %T 2>/dev/null) == RUNNING ]] &&
    ! squeue --noheader --states=PENDING --format=%r --partition="$SLURM_JOB_PARTITION" | grep -qE 'Resources|Priority'
}

# After scancel or a preemption, Slurm kills this task too, however far the save has come.
free_memory_before_kill() {
  [[ $(job %T) =~ ^(COMPLETING|CANCELLED|PREEMPTED|TIMEOUT|REQUEUE|PENDING) ]] || return 0
  local seconds
  seconds=$(scontrol show config | sed -n 's/^KillWait *= *\([0-9]*\).*/\1/p')
  [[ $seconds ]] && sleep $((seconds > 2 ? seconds - 2 : 0)) && free_memory
}

job() { squeue --noheader --jobs="$id" --format="$1"; }

# The last node to exit has the run's exit code. srun would report the highest, which may be that of a lost or drained node.
# Requeue after a temporary failure (75), a kill (137) or the signal before the time limit (143), but not after scancel.
finish() {
  local code
  code=$(cat "$exits/$(ls -t "$exits" | head -n 1)" 2>/dev/null) || code=75
  rm -rf "$exits"
  echo "$(date '+%F %T') the run exited with $code"
  if [[ $code =~ ^(75|137|143)$ && $(job %T) == RUNNING ]]; then
    if ((${SLURM_RESTART_COUNT:-0} < max_requeues)); then
      echo "requeueing the job"
      scontrol requeue "$id" && exclude_bad_nodes && exit "$code"
    elif [[ $SLURM_JOB_NAME != "$MUSTER_SLURM_REQUESTS" ]]; then
      echo "not requeueing the job: it has been requeued $max_requeues times"
    fi
  fi
  return "$code"
}

# Bad nodes stay allowed if the partition has too few others, because the job would wait forever.
exclude_bad_nodes() {
  local bad others
  bad=$(tail -qn 20 "$logs"-*.out | sed -n 's/^bad nodes: --exclude=\([^ ]*\).*/\1/p' | paste -sd,)
  [[ $bad ]] || return 0
  bad=$(scontrol show hostnames "$bad,$(job %x)" | sort -u)
  others=$(sinfo --noheader --Node --partition="$SLURM_JOB_PARTITION" --format=%N | grep -cvxF "$bad")
  ((others < SLURM_JOB_NUM_NODES)) || scontrol update JobId="$id" ExcNodeList="${bad//$'\n'/,}" || :
}

all_exited() {
  local nodes
  [[ $(ls "$exits") ]] && nodes=$(job %N) && nodes=$(scontrol show hostnames "$nodes") &&
    ! grep -qvxF "$(ls "$exits")" <<<"$nodes"
}

# If the node of this script is lost, training continues, but Slurm would keep the job until its time limit. Another node ends it.
stand_by() {
  trap '[[ $(job %T) == RUNNING ]] || exit' TERM
  until all_exited; do sleep 10 & wait; done
  sleep 10 & wait
  [[ -d $exits ]] || return 0
  finish >>"$logs.out" 2>&1
  [[ -z $MUSTER_SLURM_REQUESTS ]] || scancel --me --state=PENDING --name="$MUSTER_SLURM_REQUESTS"
  scancel "$id"
}

mkdir -p "$exits" || exit
# requests.sh
shared=$(
  declare -p id logs exits max_requeues
  declare -f train shared_memory free_memory may_return free_memory_before_kill job finish exclude_bad_nodes all_exited stand_by
)
trap : TERM # SIGTERM would otherwise end this script, and with it the job, while the run is saving.
# container.sh
echo "$(date '+%F %T') starting on $SLURM_JOB_NODELIST; the output is in $logs-NODE.out"
if ((SLURM_JOB_NUM_NODES > 1)); then
  srun --job-name=stand-by --overlap --export=ALL --nodes=1 --ntasks=1 --relative=1 --gres=none \
    bash -c "$shared; stand_by" 2>/dev/null &
fi
srun --job-name=train --overlap --export=ALL --no-kill --kill-on-bad-exit=0 --wait=0 \
  ${SLURM_CPUS_PER_TASK:+"--cpus-per-task=$SLURM_CPUS_PER_TASK"} "${srun_options[@]}" \
  /bin/bash -c "$shared"'; train "$@"' train "${command[@]}"
if ((${#srun_options[@]} && !${SLURM_RESTART_COUNT:-0})) && [[ -d $exits && ! $(ls -A "$exits" | grep -vE "^.(states|script)") ]]; then
  echo "srun started the run on no node; check its errors above, and its options: ${srun_options[*]}"
  echo 2 >"$exits/srun"
fi
finish
