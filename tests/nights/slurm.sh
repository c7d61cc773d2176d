#!/bin/bash
#SBATCH --job-name=zabsim
#SBATCH --array=1-16
#SBATCH --cpus-per-task=1
#SBATCH --time=9:00:00
#SBATCH --requeue
#SBATCH --open-mode=append
# Runs a nightly campaign in 16 shards. NIGHT is a directory that all machines share. The script's
# arguments are passed to `zabsim campaign`. Keep --for below the time limit above:
#   export NIGHT=$HOME/nights/$(date +%F)
#   sbatch --wait --output=night-%a.txt slurm.sh swarm --seeds "$(date +%s)00000.." --for 8h
# Afterward, this command gives the result. It exits with 2 if a shard is missing or unfinished:
#   zabsim merge "$NIGHT"/part-* --require-complete --out "$NIGHT/all"
# The hosts' files and Python's caches can contain secrets, so share only this archive:
#   tar -czf "$NIGHT/night.tar.gz" -C "$NIGHT/all" --exclude=hosts --exclude=bytecode.bin .
out=${NIGHT:?set it to a shared directory}/part-$SLURM_ARRAY_TASK_ID
# A shard that loses its machine is requeued and resumes.
zabsim campaign "$@" --resume --shard "$SLURM_ARRAY_TASK_ID/$SLURM_ARRAY_TASK_COUNT" \
    --jobs "$SLURM_CPUS_PER_TASK" --no-shrink --out "$out"
code=$?
# The listed exit codes are verdicts, which the merge reports. Code 6 is not listed, because it can
# also mean that a signal interrupted the shard.
case $code in 0 | 1 | 3 | 4 | 5) ;; *) exit "$code" ;; esac
test -s "$out/summary.json"
