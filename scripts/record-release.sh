#!/bin/sh
# Records what a release offers, so that the tests of later versions check that all of it is still there.
#
#   scripts/record-release.sh [CHECKOUT]
#
# CHECKOUT is the release after `./mvnw package`; default: this one. PYTHON_EXEC names a Python with PyTorch.
# Writes cli/src/test/resources/released/COMMIT and python/tests/released/COMMIT.json here; commit both, and all.txt.
set -eu
home=$(cd "$(dirname "$0")/.." && pwd)
release=$(cd "${1:-$home}" && pwd)
. "$home/scripts/jdk.sh"
find_jdk
commit=$(git -C "$release" rev-parse --short=8 HEAD)
released=$home/cli/src/test/resources/released
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

cd "$release/benchmarks"
"$JDK/bin/java" --add-modules=jdk.incubator.vector --enable-native-access=ALL-UNNAMED "-Dmuster.home=$release" \
  -cp "$release/cli/target/muster.jar:$release/benchmarks/target/muster-benchmarks.jar" \
  "$home/benchmarks/src/test/java/dev/muster/benchmarks/released/RecordRelease.java" "$release" "$released/$commit" "$scratch"
PYTHONPATH=$release/python "${PYTHON_EXEC:-python3}" -B "$home/python/tests/test_released.py" >"$scratch/python.json"
cp "$scratch/python.json" "$home/python/tests/released/$commit.json"
grep -qx "$commit" "$released/all.txt" || echo "$commit" >>"$released/all.txt"
echo "recorded $commit in $released/$commit"
