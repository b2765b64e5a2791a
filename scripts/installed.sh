#!/bin/sh
# The muster command of an installation, which brings its own Java runtime. muster --help
set -eu
home=$(cd "$(dirname "$(readlink -f "$0")")/.." && pwd)
JDK=$home/runtime
jar=$home/lib/muster.jar
benchmarks=$home/lib/muster-benchmarks.jar
case "${XDG_CACHE_HOME:-}" in
/*) kept=$XDG_CACHE_HOME/muster ;;
*) kept=${HOME:+$HOME/.cache/muster} ;;
esac
read -r version commit <"$home/build"
kept=${kept:+$kept/$version-$commit} # the installation itself may belong to another user
. "$home/scripts/launch.sh"
launch "$@"
