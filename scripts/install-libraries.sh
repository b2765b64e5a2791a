#!/usr/bin/env bash
# install-libraries.sh SET…: installs sets of Python libraries for the tests from PyPI, each into ~/.cache/muster-ci/SET.
# A set is a file in scripts/libraries. It also sees the packages of the sets named by "# Extends:", in that order and after its own,
# so that the sets share one copy of PyTorch and of its byte code. A set has the Python of its bases, or else that of .python-version.
# "# Python:" names another Python: a path, or a version that comes from conda-forge.
# A set with "# Stand-ins:" imports that file at each start, and may have packages that ask for a newer Python, which uv refuses.
set -euo pipefail
sets=$(cd "$(dirname "${BASH_SOURCE[0]}")/libraries" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/muster-ci
wanted=$(cat "$sets/../../.python-version")
python=$(cd "$sets" && "${PYTHON:-python$wanted}" -c 'import sys; print(sys.executable)') ||
  { echo "the tests need Python $wanted: put python$wanted on the PATH, or name it in PYTHON" >&2; exit 2; }
unset PYTHONDONTWRITEBYTECODE

uv() {
  if ! "$cache/uv/bin/uv" --version >/dev/null 2>&1; then
    "$python" -m venv --clear "$cache/uv"
    "$cache/uv/bin/python" -m pip install --quiet --disable-pip-version-check 'uv==0.14.1'
  fi
  UV_HTTP_TIMEOUT=${UV_HTTP_TIMEOUT:-300} "$cache/uv/bin/uv" --quiet "$@"
}

# Compiles the modules that training imports, a small part of the installation. Otherwise the first test would wait for the compiler.
warm_up() {
  "$1/bin/python" - <<'PYTHON'
import importlib.util
import pytest, torch, torch._dynamo, torch.distributed.checkpoint, torch.distributed.fsdp, torch.distributed.run
if importlib.util.find_spec("lightning"):
    import datasets, lightning, peft
    from transformers import LlamaForCausalLM, Trainer
PYTHON
}

install() {
  local file=$sets/$1.txt venv=$cache/$1 bases base version interpreter pins stand_ins site
  [ -f "$file" ] || { echo "no set of libraries is named $1; there are: $(cd "$sets" && echo *.txt | sed 's/\.txt//g')" >&2; exit 2; }
  bases=$(sed -n 's/^# Extends: //p' "$file")
  for base in $bases; do install "$base"; done
  version=$(sed -n 's/^# Python: //p' "$file")
  stand_ins=$(sed -n 's/^# Stand-ins: //p' "$file")
  case $version in
  '') interpreter=${bases:+$cache/${bases%% *}/bin/python} ;;
  /*) interpreter=$version ;;
  *)
    interpreter=$cache/pythons/$version/bin/python
    [ -x "$interpreter" ] || micromamba create -q -y -p "$cache/pythons/$version" -c conda-forge "python=$version"
    ;;
  esac
  interpreter=$(readlink -f "${interpreter:-$python}")
  pins=$(echo "$interpreter" && cd "$sets" && sed -n 's/^-r //p' "$file" | xargs cat "$file")
  if [[ $pins != *==* ]]; then
    [ "$venv/bin/python" -ef "$interpreter" ] || uv venv --clear --python "$interpreter" "$venv"
    uv pip install --python "$venv/bin/python" --upgrade --requirement "$file"
  elif cmp -s - "$venv/installed.txt" <<<"$pins" && { [ -z "$stand_ins" ] || cmp -s "$sets/tests/$stand_ins" "$venv"/lib/python*/site-packages/"$stand_ins"; }; then
    return
  else
    uv venv --clear --python "$interpreter" "$venv"
    site=$(echo "$venv"/lib/python*/site-packages)
    for base in $bases; do echo "$cache/$base"/lib/python*/site-packages; done >"$site/bases.pth"
    if [ -n "$stand_ins" ]; then
      "$cache/uv/bin/python" -m pip --python "$venv/bin/python" install --quiet --disable-pip-version-check --no-deps \
        --ignore-requires-python --requirement "$file"
      cp "$sets/tests/$stand_ins" "$site"
      echo "import ${stand_ins%.py}" >"$site/stand_ins.pth"
    else
      uv pip install --python "$venv/bin/python" --no-deps --requirement "$file"
    fi
  fi
  [ "$1" = docs ] || warm_up "$venv"
  echo "$pins" >"$venv/installed.txt"
}

[ $# -gt 0 ] || { echo "usage: $0 SET…" >&2; exit 2; }
mkdir -p "$cache"
exec 9>"$cache/lock"
flock 9
for name; do install "$name"; done
for site in "$cache"/*/lib/python*/site-packages; do cp -u "$sets/tests/rare_collections.pth" "$site"; done
