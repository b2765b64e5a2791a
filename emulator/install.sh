#!/bin/bash
# install.sh [SET]: installs a set of libraries with PyTorch (scripts/libraries; default: pytorch), and builds the emulator for it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
name=${1:-pytorch}
"$here/../scripts/install-libraries.sh" "$name"
[ "$name" = pytorch ] || export GPU_EMULATOR_BUILD=${GPU_EMULATOR_BUILD:-$here/build/$name}
PYTHON=${XDG_CACHE_HOME:-$HOME/.cache}/muster-ci/$name/bin/python "$here/build.sh"
