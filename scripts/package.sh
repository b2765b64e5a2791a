#!/bin/sh
# ./muster package: what others install. Called once everything is built.
#   ./muster package [PART...] [--out DIR]    PART: archive, gpt, wheel, maven; default: the first three, into dist/
#   ./muster package --folder DIR             an installation as the archive holds it, and nothing else
set -eu
home=$(cd "$(dirname "$0")/.." && pwd)
. "$home/scripts/jdk.sh"
. "$home/scripts/classes.sh"
find_jdk
target=$home/cli/target

say() { echo "muster: $*" >&2; }
fail() {
  say "$*"
  exit 2
}

out=$home/dist
folder=
maven=
parts=
while [ $# -gt 0 ]; do
  case $1 in
  archive | gpt | wheel | maven) parts="$parts $1" ;;
  --out | --folder)
    [ $# -gt 1 ] || fail "a folder is missing: $1 DIR"
    if [ "$1" = --out ]; then out=$2; else folder=$2; fi
    shift ;;
  --for-new) maven=yes ;;
  -h | --help)
    sed -n '2,4s/^# //p' "$0"
    exit 0 ;;
  *) fail "unknown part: $1; expected archive, gpt, wheel, maven, --out DIR or --folder DIR" ;;
  esac
  shift
done
parts=${parts:-archive gpt wheel}

version=$(sed -n 's:^  <version>\(.*\)</version>$:\1:p' "$home/pom.xml")
commit=$(git -C "$home" describe --always --abbrev=12 --exclude='*' --dirty=+changes 2>/dev/null) || commit=unknown
name=muster-$version-linux-$(uname -m)

# The JDK modules that the jars use, and those that are found only at run time: attaching to a master (status), its JMX, zip file
# systems, the Vector API. The other modules are for trainers and for a look into a process: HTTP, logging, jcmd.
# java.desktop would add 8 MiB to the wheel, and only the libraries' support for JavaBeans names it.
modules=java.base,java.compiler,java.instrument,java.logging,java.management,java.management.rmi,java.naming,java.net.http,java.sql,java.xml
modules=$modules,jdk.attach,jdk.charsets,jdk.httpserver,jdk.incubator.vector,jdk.jcmd,jdk.jfr,jdk.management,jdk.management.agent,jdk.net,jdk.unsupported,jdk.zipfs

# The class archives for heaps over 32 GB and for compact object headers, which only the simulator has, with a cache of its own.
unused="server/classes_coh.jsa server/classes_nocoops.jsa server/classes_nocoops_coh.jsa"

# Made once for each JDK.
runtime() {
  made=$target/runtime
  { echo "$modules $unused" && cat "$JDK/release"; } >"$target/runtime.wanted"
  if ! cmp -s "$target/runtime.wanted" "$made/wanted"; then
    say "linking a Java runtime ..."
    rm -rf "$made"
    "$JDK/bin/jlink" --add-modules "$modules" --strip-java-debug-attributes --no-header-files --no-man-pages \
      --compress=zip-0 --generate-cds-archive --output "$made" >"$target/runtime.log" 2>&1 || {
      cat "$target/runtime.log" >&2
      fail "jlink failed, see above"
    }
    for file in $unused; do rm -f "$made/lib/$file"; done
    cp "$target/runtime.wanted" "$made/wanted"
  fi
}

# Libraries of the built-in GPT, which are larger than all other files together.
of_gpt() {
  case ${1##*/} in pytorch-* | openblas-*) ;; *) return 1 ;; esac
}

# Our own artifacts as Maven finds them, for projects of muster new: repository JARS FOLDER WAY, which is cp or ln.
repository() {
  for pom in "$home/pom.xml" "$home"/*/pom.xml; do
    artifact=$(sed -n 's:^  <artifactId>\(.*\)</artifactId>$:\1:p' "$pom")
    jar=$1/$artifact-$version.jar
    case $artifact in
    muster-parent | muster-bom) jar= ;;
    muster-storage-s3 | muster-scheduler-kubernetes) jar=$1/muster-storage/$artifact-$version.jar ;;
    muster-cli)
      jar=$1/muster.jar
      [ -f "$jar" ] || jar=$target/muster.jar ;;
    *) [ -f "$jar" ] || continue ;;
    esac
    mkdir -p "$2/dev/muster/$artifact/$version"
    cp "$pom" "$2/dev/muster/$artifact/$version/$artifact-$version.pom"
    [ -z "$jar" ] || "$3" "$jar" "$2/dev/muster/$artifact/$version/$artifact-$version.jar"
  done
}

install_into() {
  if command -v flock >/dev/null 2>&1; then
    (
      flock 9 2>/dev/null || : # a file system may have no locks
      runtime
    ) 9>"$target/runtime.lock"
  else
    runtime
  fi
  rm -rf "$1"
  mkdir -p "$1/bin" "$1/lib/muster-storage" "$1/scripts" "$1/python"
  cp -RL "$target/runtime" "$1/runtime"
  rm "$1/runtime/wanted"
  set -- "$1" "$target/muster.jar" "$home/benchmarks/target/muster-benchmarks.jar"
  for jar in "$target"/lib/*.jar; do
    of_gpt "$jar" || set -- "$@" "$jar"
  done
  to=$1
  shift
  "$JDK/bin/java" "$home/scripts/Jars.java" "$to/lib" "$@"
  "$JDK/bin/java" "$home/scripts/Jars.java" "$to/lib/muster-storage" "$target"/lib/muster-storage/*.jar
  [ ! -f "$target/muster.classes" ] || cp "$target/muster.classes" "$to/lib/"
  repository "$to/lib" "$to/maven" ln
  # A wheel has no links, so these jars are only in the repository, where Jars.java points the class path.
  for jar in "$to"/lib/muster-*-"$version".jar; do
    case ${jar##*/} in muster-state-*) ;; *) rm "$jar" ;; esac
  done
  cp "$home/scripts/installed.sh" "$to/bin/muster"
  chmod 755 "$to/bin/muster"
  cp "$home/scripts/launch.sh" "$home/scripts/classes.sh" "$home/scripts/archive.sh" "$home/scripts/service.options" "$home/scripts/agent.directives" "$home/scripts/prepare.conf" "$to/scripts/"
  cp "$home/LICENSE" "$home/README.md" "$home/application.conf" "$home/Containerfile" "$to/"
  cp -R "$home/docs" "$to/docs"
  (cd "$home/python" && find . -name tests -prune -o -name packaging -prune -o \( -name '*.py' -o -name py.typed \) -print | tar cf - -T -) |
    tar xf - -C "$to/python"
  echo "$version $commit" >"$to/build"
  date_jars "$to/lib"
  if "$to/scripts/archive.sh" "$to/runtime" "$to" "$to/lib/muster.jar" "$to/lib/muster.jsa" >&2; then
    jars_key "$to/lib" >"$to/lib/muster.jsa.key"
  else
    say "the installation has no class archive and starts slower"
  fi
  chmod -R a+rX,go-w "$to"
}

if [ -n "$maven" ]; then # ./muster new
  rm -rf "$target/maven"
  mkdir -p "$target/maven"
  repository "$target/lib" "$target/maven" cp
  exit 0
fi
if [ -n "$folder" ]; then
  install_into "$folder"
  exit 0
fi

mkdir -p "$out"
out=$(cd "$out" && pwd)
work=$(mktemp -d "$out/.work.XXXXXX")
packer=
trap '[ -z "$packer" ] || kill "$packer" 2>/dev/null || :; rm -rf "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# Owned by root, so that unpacking as root does not give the files to the user ID of the builder.
packed() {
  tar --owner=0 --group=0 --numeric-owner --sort=name -C "$work" -cf - "$name"
}

wanted() {
  case " $parts " in *" $1 "*) ;; *) return 1 ;; esac
}

# Each part gets its name only when it is complete. The wheel and the archive are compressed at the same time.
! wanted wheel || command -v python3 >/dev/null || fail "the wheel is packed by Python, and there is no python3 on the PATH"
! wanted archive || command -v xz >/dev/null || fail "the archive is packed by xz, and there is none on the PATH"
if wanted archive || wanted wheel; then install_into "$work/$name"; fi
if wanted wheel; then
  say "packing the wheel ..."
  mkdir "$work/wheel"
  python3 -B "$home/python/packaging/muster_build.py" "$work/$name" "$work/wheel" >/dev/null &
  packer=$!
fi
if wanted archive; then
  say "packing $name.tar.xz ..."
  packed >"$work/packed"
  xz -1 -T0 "$work/packed"
  mv "$work/packed.xz" "$out/$name.tar.xz"
fi
if wanted wheel; then
  wait "$packer"
  packer=
  [ "$out" != "$home/dist" ] || rm -f "$out"/muster-*.whl # pip install dist/muster-*.whl refuses two versions
  mv "$work"/wheel/*.whl "$out/"
fi
if wanted maven; then
  say "building the Maven artifacts with sources and Javadoc (some minutes) ..."
  maven -q -B -ntp -Dstyle.color=never -f "$home/pom.xml" -Prelease -Dmaven.test.skip=true -Dmaven.install.skip=true \
    -pl '!examples,!benchmarks' \
    -DaltDeploymentRepository="dist::file://$work/maven" deploy >"$target/deploy.log" 2>&1 </dev/null || {
    cat "$target/deploy.log" >&2
    fail "the Maven artifacts could not be built, see above"
  }
  rm -rf "$out/maven"
  mv "$work/maven" "$out/maven"
fi
if wanted gpt; then
  say "packing $name-gpt.tar ..."
  rm -rf "${work:?}/$name"
  mkdir -p "$work/$name/lib"
  for jar in "$target"/lib/*.jar; do
    if of_gpt "$jar"; then cp "$jar" "$work/$name/lib/"; fi
  done
  packed >"$work/packed" # the jars are packed already
  mv "$work/packed" "$out/$name-gpt.tar"
fi
ls -1sh "$out" >&2
