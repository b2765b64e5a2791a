# scripts/site.sh builds this site. Paths are relative to the repository, not to docs/: see scripts/site_hooks.py.
site_name: Muster
site_dir: target/site
hooks: [scripts/site_hooks.py]
watch: [README.md]
extra_css: [docs/site.css]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false # loads nothing from other hosts
  features: [content.code.copy, navigation.footer, navigation.sections, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # GitHub's anchors

nav:
  - Overview: README.md
  - All pages: docs/README.md
  - Start:
      - docs/getting-started.md
      - docs/how-recovery-works.md
      - docs/guarantees.md
      - docs/guides/install.md
      - docs/support.md
      - docs/performance.md
      - docs/guides/starting.md
      - docs/guides/preflight.md
      - docs/guides/rehearsal.md
      - docs/troubleshooting.md
      - CHANGELOG.md
  - Frameworks:
      - docs/guides/hugging-face.md
      - docs/guides/lightning.md
      - docs/guides/accelerate.md
      - docs/guides/deepspeed.md
      - docs/guides/megatron-lm.md
      - docs/guides/torchtitan.md
      - docs/guides/own-loop.md
  - Your script:
      - docs/guides/torchrun.md
      - docs/guides/launchers.md
      - docs/guides/elastic-training.md
      - docs/guides/sharded-training.md
      - docs/guides/data.md
      - docs/guides/loggers.md
      - docs/guides/background-saves.md
      - docs/guides/optimizers.md
      - docs/guides/writing-an-adapter.md
  - Clusters:
      - docs/guides/gpus.md
      - docs/guides/multi-node.md
      - docs/guides/slurm.md
      - docs/guides/kubernetes.md
      - docs/guides/storage.md
      - docs/guides/replacing-nodes.md
      - docs/guides/placement.md
      - docs/guides/high-availability.md
      - docs/guides/security.md
  - Operate a run:
      - docs/guides/monitoring.md
      - docs/guides/slow-runs.md
      - docs/guides/checkpoints.md
      - docs/guides/fault-tolerance.md
      - docs/guides/draining.md
      - docs/guides/silent-failures.md
      - docs/guides/overhead.md
      - docs/guides/autopilot.md
  - Java trainers, gangs, planner and drills:
      - docs/guides/java-trainers.md
      - docs/guides/parallelism.md
      - docs/guides/gangs.md
      - docs/guides/planner.md
      - docs/guides/drills.md
  - Reference:
      - docs/reference/limits.md
      - docs/reference/commands.md
      - docs/reference/configuration.md
      - docs/reference/exit-codes.md
      - docs/reference/python-api.md
      - docs/reference/torchrun.md
      - docs/reference/preload.md
      - docs/reference/adapters.md
      - docs/reference/elastic.md
      - docs/reference/failures.md
      - docs/reference/saved-state.md
      - docs/reference/changed-jobs.md
      - docs/reference/checks.md
      - docs/reference/gpus.md
      - docs/reference/network.md
      - docs/reference/run-folder.md
      - docs/reference/metrics.md
      - docs/reference/jmx.md
      - docs/reference/drill-files.md
  - Internals:
      - ARCHITECTURE.md
      - docs/internals/decisions.md
      - docs/internals/contracts.md
      - docs/internals/worker-protocol.md
      - docs/internals/agent-link.md
      - docs/internals/store.md
      - docs/internals/collectives.md
      - docs/internals/simulator.md
      - emulator/README.md
      - benchmarks/README.md
      - CONTRIBUTING.md
