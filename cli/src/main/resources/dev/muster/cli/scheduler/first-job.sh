# A job that the run has requested takes the first job's number and its place in a job array, so that its command is the same.
first_job=$SLURM_JOB_ID is_request=
if [[ $MUSTER_SLURM_FIRST_JOB && $SLURM_JOB_NAME == "$MUSTER_SLURM_REQUESTS" ]]; then
  first_job=${MUSTER_SLURM_LAUNCH%.*} is_request=yes
  for setting in $MUSTER_SLURM_ARRAY; do export "$setting"; done
fi
