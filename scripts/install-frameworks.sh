#!/usr/bin/env bash
# Installs the training frameworks that the tests need into the user's cache, unless they are there. Run it after PyTorch's two builds
# have been installed, as .ci/run does: these environments see their packages, and the tests without frameworks keep their short imports.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/muster-ci
packages=(transformers==5.18.0 accelerate==1.15.0 lightning==2.6.6 trl==1.13.0 peft==0.21.0 datasets==5.0.1 tensorboard==2.21.0)

# layer NAME BASE…: an environment that sees the packages of the others, in this order.
layer() {
  local name=$1 base
  shift
  "$cache/$1/bin/python" -m venv --without-pip "$cache/$name"
  for base; do
    echo "$cache/$base"/lib/python*/site-packages
  done >"$(echo "$cache/$name"/lib/python*/site-packages)/layers.pth"
}

# An index that does not answer is asked once, if another has all.
install() {
  local pip=("$cache/$1/bin/python" -m pip install --quiet --disable-pip-version-check)
  shift
  "${pip[@]}" --retries 0 "$@" || "${pip[@]}" "$@"
}

layer frameworks pytorch-2.13
install frameworks 'torch==2.13.0+cpu' "${packages[@]}"
layer frameworks-cuda pytorch-cuda frameworks pytorch-2.13

# The CUDA build is installed without byte code; this caches the part that the frameworks import.
env -u PYTHONDONTWRITEBYTECODE "$cache/frameworks-cuda/bin/python" -c 'import lightning; from transformers import LlamaForCausalLM, Trainer'
