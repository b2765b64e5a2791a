# Sourced by ./muster of a checkout and by bin/muster of an installation: how the command starts on a JVM.
# Those scripts set home (of the sources or the installation), JDK (or a runtime made from one), jar, benchmarks (the jar of
# muster bench) and kept (a folder for the caches that make later starts faster; empty: none).

. "$home/scripts/classes.sh"

# Process 1 of a container gets only the signals that it handles. The JVM handles SIGTERM itself.
[ $$ != 1 ] || trap 'exit 143' TERM

# A container's user often has no home folder that it can write to. Ranks do not inherit these variables.
has_home() {
  if [ -z "${HOME:-}" ]; then
    id -un >/dev/null 2>&1 # the JVM then takes the home folder of the passwd entry
  else
    [ -w "$HOME" ] || { mkdir -p "$HOME/.cache" 2>/dev/null && [ -w "$HOME/.cache" ]; }
  fi
}
if ! has_home; then
  private=${TMPDIR:-/tmp}/muster-$(id -u 2>/dev/null || :)
  mkdir -m 700 "$private" 2>/dev/null || :
  if [ -O "$private" ] && [ ! -L "$private" ]; then
    [ -d "$home/cli" ] || [ -n "${XDG_CACHE_HOME:-}" ] || kept=$private/cache/muster/${version:-}-${commit:-}
    export XDG_CACHE_HOME="${XDG_CACHE_HOME:-$private/cache}" XDG_STATE_HOME="${XDG_STATE_HOME:-$private/state}"
  fi
fi

# A closed standard descriptor would become the first file that the JVM opens.
if [ -d "/proc/$$/fd" ]; then
  [ -e "/proc/$$/fd/0" ] || exec </dev/null
  [ -e "/proc/$$/fd/1" ] || exec >/dev/null
  [ -e "/proc/$$/fd/2" ] || exec 2>/dev/null
fi

# Ranks get the environment that this shell was given, whole: the shell drops names that it cannot have (functions of bash, a.b), and
# changes the variables that it uses itself. A JVM reads names of files by the locale: without a locale (containers, cron) only ASCII.
packed() {
  if command -v gzip >/dev/null 2>&1; then gzip -c; else cat; fi
}
MUSTER_ENVIRONMENT=$({ packed <"/proc/$$/environ" | base64 -w 0; } 2>/dev/null) || :
[ "${#MUSTER_ENVIRONMENT}" -lt 130000 ] || MUSTER_ENVIRONMENT= # no variable may be longer
export MUSTER_ENVIRONMENT
case $(locale charmap 2>/dev/null) in
ANSI_X3.4-1968 | "") export LC_ALL=C.UTF-8 ;;
esac

# The JVM would suspend threads with SIGUSR2, which Muster takes for a scheduler's notice: a flight recording would stop the run.
export _JAVA_SR_SIGNUM="${_JAVA_SR_SIGNUM:-40}"

# The JVM's options for simulations. The classes and profiles from ten simulated days of a fleet are kept for later simulations (JEP 514, 515).
simulates="-XX:+UseSerialGC -XX:+UseCompactObjectHeaders -Xms1g -Xmx1g"
# With its default inlining the JIT compiler works for longer than a large drill runs.
simulates="$simulates -XX:MaxInlineLevel=5 -XX:FreqInlineSize=100 -XX:InlineSmallCode=1000"
# A recovery visits objects of every node, all over the heap. Without huge pages the JVM would warn of this flag.
huge_pages=
{ read -r huge_pages </sys/kernel/mm/transparent_hugepage/enabled; } 2>/dev/null || :
case $huge_pages in *"[madvise]"*) simulates="$simulates -XX:+UseTransparentHugePages" ;; esac
prepare_drills() {
  [ -n "$kept" ] && [ ! -f "$kept/drill.aot" ] && mkdir -p "$kept" 2>/dev/null && [ -w "$kept" ] || return 0
  echo "muster: preparing the simulator (once after a build, about 10 s) ..." >&2
  # shellcheck disable=SC2086
  "$JDK/bin/java" "-XX:AOTCacheOutput=$kept/drill.aot" "-Dmuster.home=$home" $simulates @"$home/scripts/service.options" -cp "$classpath" \
    dev.muster.cli.MusterCommand drill run "$home/scripts/prepare.conf" --out "$kept/prepared" >"$kept/prepare.log" 2>&1 ||
    echo "muster: preparation failed, so the simulator starts more slowly, see $kept/prepare.log" >&2
}

# As JavaCommand.SMALL, EARLY_JIT and QUIET, which say why.
small="-XX:+UseSerialGC -Xms64m -XX:NewSize=8m -XX:+UnlockDiagnosticVMOptions -XX:ArchiveRelocationMode=0"
small="$small -XX:-BytecodeVerificationRemote -Djdk.reflect.useNativeAccessorOnly=true"
thresholds="-XX:Tier3InvocationThreshold=32 -XX:Tier0InvokeNotifyFreqLog=5"
early_jit="-XX:TieredStopAtLevel=1 $thresholds"
small="$small -XX:+IgnoreUnrecognizedVMOptions -XX:AsyncDeflationInterval=60000 -XX:ServiceThreadCleanupInterval=60000"
small="$small -XX:SweeperThreshold=50"

# Replaces this shell by the command.
launch() {
  classpath=$jar${MUSTER_CLASSPATH:+:$MUSTER_CLASSPATH} # modules of your own or of ours, for all processes of a run
  cache=
  find_archive
  case "${1:-}" in
  run | master | agent) # for later starts; this start does not wait
    [ -f "$archive" ] || (
      exec </dev/null >/dev/null 2>&1 # otherwise the subshell would hold a pipe of the user's open
      make_archive -n &
    ) ;;
  esac
  case "${1:-}" in
  prepare)
    if [ $# -gt 1 ]; then
      printf '%s\n' "Usage: muster prepare" "Create the class caches that make later runs and drills start faster."
      case $2 in -h | --help) exit 0 ;; *) exit 2 ;; esac
    fi
    [ -n "$kept" ] || {
      echo "muster: no cache folder for the class archive that speeds up startup; set HOME or XDG_CACHE_HOME" >&2
      exit 2
    }
    make_archive || echo "muster: no new class archive was created; startup time is unchanged" >&2
    prepare_drills
    exit 0 ;;
  master | agent) # lives long, small
    tiers=$thresholds
    [ "$1" = agent ] || tiers=$early_jit # agents encrypt: only the full compiler does that fast
    # shellcheck disable=SC2086
    set -- $small $tiers -Dmuster.log.level=INFO @"$home/scripts/service.options" -cp "$classpath" dev.muster.cli.MusterCommand "$@" ;;
  drill) # weeks of a large cluster; the JVM's warnings stay out of stdout, which may be JSON
    cache=$kept/drill.aot
    # shellcheck disable=SC2086
    set -- $simulates -Xlog:disable -Xlog:all=warning:stderr @"$home/scripts/service.options" -cp "$classpath" dev.muster.cli.MusterCommand "$@" ;;
  bench) # measures; a simulated cluster in a heap of 1 GB
    unset MUSTER_ENVIRONMENT # a benchmark sets the variables of the runs that it starts
    options="-XX:+UseSerialGC -Xmx4g"
    if [ "${2:-}" = simulator ]; then
      prepare_drills
      cache=$kept/drill.aot
      options=$simulates
    fi
    classpath=$jar:$benchmarks${MUSTER_CLASSPATH:+:$MUSTER_CLASSPATH}
    # shellcheck disable=SC2086
    set -- $options @"$home/scripts/service.options" -cp "$classpath" dev.muster.cli.MusterCommand "$@" ;;
  *) # starts fast
    tiers=$early_jit
    [ "${1:-}" != checkpoints ] || tiers=$thresholds # reads and hashes gigabytes
    # shellcheck disable=SC2086
    set -- $small $tiers @"$home/scripts/service.options" -cp "$classpath" dev.muster.cli.MusterCommand "$@" ;;
  esac
  if [ -f "$cache" ]; then
    set -- "-XX:AOTCache=$cache" -XX:AOTMode=auto "$@"
  elif [ -f "$archive" ] && [ -z "$cache" ]; then
    set -- "-XX:SharedArchiveFile=$archive" -Xlog:aot=off,cds=off "$@"
  fi
  if [ -t 1 ] && [ "${TERM:-dumb}" != dumb ]; then
    columns=$({ stty size </dev/tty; } 2>/dev/null | cut -d " " -f 2)
    set -- "-Dmuster.terminal.columns=${columns:-80}" "$@"
  fi
  exec "$JDK/bin/java" "-Dmuster.home=$home" "-Dmuster.archive=$archive" "$@"
}
