/* For LD_PRELOAD: SIGKILL ends the process just before its change number KILL_AT to the names in its working folder. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static atomic_int changes;

static void count(const char *path) {
  char folder[PATH_MAX];
  const char *moment = getenv("KILL_AT");
  int is_inside = path[0] != '/' || (getcwd(folder, sizeof folder) && strncmp(path, folder, strlen(folder)) == 0);
  if (moment && is_inside && access(path, F_OK) == 0 && ++changes == atoi(moment)) {
    kill(getpid(), SIGKILL);
  }
}

int rename(const char *from, const char *to) {
  count(from);
  return REAL(rename)(from, to);
}

int link(const char *from, const char *to) {
  count(from);
  return REAL(link)(from, to);
}

int unlink(const char *path) {
  count(path);
  return REAL(unlink)(path);
}

int rmdir(const char *path) {
  count(path);
  return REAL(rmdir)(path);
}
