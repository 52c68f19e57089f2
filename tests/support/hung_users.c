// For LD_PRELOAD: the user database never replies for users 50000 to 59999,
// like a directory on the network that is down.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pwd.h>
#include <unistd.h>

static const uid_t kFirstHungUser = 50000;
static const uid_t kLastHungUser = 59999;

typedef int LookUp(uid_t, struct passwd*, char*, size_t, struct passwd**);

int getpwuid_r(uid_t uid, struct passwd* resultbuf, char* buffer, size_t buflen,
               struct passwd** result) {
  if (uid >= kFirstHungUser && uid <= kLastHungUser) {
    for (;;) pause();
  }
  LookUp* const real = (LookUp*)dlsym(RTLD_NEXT, "getpwuid_r");
  return real(uid, resultbuf, buffer, buflen, result);
}
