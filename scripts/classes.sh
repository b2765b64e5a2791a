# Sourced by launch.sh and package.sh: which class archive (archive.sh) the JVMs of a run use.
# A JVM takes an archive only if the sizes and dates of all jars are those that it was made with.

# Gives the jars in the folder $1, and Muster's modules in the Maven repository, the date that they have in every installation.
date_jars() {
  touch -c -d @1700000000 "$1"/*.jar "$1"/../maven/dev/muster/*/*/*.jar
}

# What an archive depends on, for the jars in the folder $1.
jars_key() {
  stat -L -c '%s %Y' "$1"/*.jar | sort | cksum | tr ' ' -
}

# Sets archive: that of the build, or the one that the installation brings, or one in the user's cache, which may not exist yet.
find_archive() {
  archive=${jar%.jar}.jsa
  [ ! -d "$home/cli" ] || return 0
  shipped=
  [ ! -f "$archive.key" ] || read -r shipped <"$archive.key"
  [ "$(jars_key "${jar%/*}")" != "$shipped" ] || return 0
  date_jars "${jar%/*}" 2>/dev/null || : # pip gives files the date of their installation
  key=$(jars_key "${jar%/*}")
  [ "$key" = "$shipped" ] || archive=${kept:+$kept/muster-$key.jsa} # another user's files, or jars were added
}

# Makes a missing archive of an installation. Arguments go to flock: -n leaves it to another process that has begun.
make_archive() {
  [ -n "$archive" ] && [ ! -f "$archive" ] && [ ! -d "$home/cli" ] || return 0
  mkdir -p "$kept" && (
    flock "$@" 9 2>/dev/null || [ $# = 0 ] || exit 0 # on a file system without locks, only muster prepare makes it
    [ -f "$archive" ] || nice -n 19 "$home/scripts/archive.sh" "$JDK" "$home" "$jar" "$archive"
  ) 9>"$kept/archive.lock"
}
