# With --replace-nodes, the run submits this script again for each node that it lacks. Such a request lives only as long as the first job.
cancel_requests() { scancel --me --name="$MUSTER_SLURM_REQUESTS" "$@"; }
first_job_runs() {
  local state
  state=$(squeue --noheader --states=all --jobs="$MUSTER_SLURM_FIRST_JOB" --format=%T 2>&1) || [[ $state != *"Invalid job id"* ]] || return 1
  [[ -e $MUSTER_SLURM_SCRIPT && ! $state =~ ^(PENDING|COMPLET|CANCELLED|FAILED|TIMEOUT|NODE_FAIL|PREEMPTED|REQUEUE|OUT_OF_MEMORY) ]]
}
if [[ $is_request ]]; then
  id=$SLURM_JOB_ID max_requeues=0
  if ! first_job_runs; then
    echo "$(date '+%F %T') job $MUSTER_SLURM_FIRST_JOB has ended, so this node is not needed"
    rm -rf "$exits"
    cancel_requests --state=PENDING
    exit 0
  fi
  { while sleep 15 && first_job_runs; do :; done; cancel_requests --state=PENDING; sleep 15; cancel_requests; } &>/dev/null &
else
  export MUSTER_SLURM_FIRST_JOB=$id MUSTER_SLURM_NODES=$SLURM_JOB_NUM_NODES MUSTER_SLURM_SCRIPT=$exits/.script
  export MUSTER_SLURM_LAUNCH=$SLURM_JOB_ID.${SLURM_RESTART_COUNT:-0} MUSTER_SLURM_REQUESTS=${SLURM_JOB_NAME//[^[:alnum:]_.-]/_}+$SLURM_JOB_ID
  export MUSTER_SLURM_ARRAY=$(env | grep -E '^SLURM_ARRAY_[A-Z_]+=[0-9]+$' | paste -sd' ')
  cp "$0" "$MUSTER_SLURM_SCRIPT" || exit
  trap 'cancel_requests --state=PENDING' EXIT
fi
