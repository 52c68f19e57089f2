// Preloaded into Whale's processes, to make what is beside them slow, hung or
// refusing. A fault lasts while the file $FAULTS/ROW-COLUMN exists. The file
// $FAULTS/met says that a process has run into one.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static int Has(const char* row, const char* column) {
  char path[4096];
  snprintf(path, sizeof(path), "%s/%s-%s", getenv("FAULTS"), row, column);
  if (access(path, F_OK) != 0) return 0;
  snprintf(path, sizeof(path), "%s/met", getenv("FAULTS"));
  mkdir(path, 0700);
  return 1;
}

// Returns 1 if the call is to fail.
static int Fails(const char* row, int error) {
  if (Has(row, "slow")) usleep(700000);
  while (Has(row, "hung")) usleep(50000);
  if (!Has(row, "refusing")) return 0;
  errno = error;
  return 1;
}

ssize_t write(int fd, const void* bytes, size_t length) {
  if (fd == STDERR_FILENO && Fails("log", ENOSPC)) return -1;
  return syscall(SYS_write, fd, bytes, length);
}

int open(const char* path, int flags, ...) {
  va_list more;
  va_start(more, flags);
  const int creates = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
  // NOLINTBEGIN(clang-analyzer-security.VAList): it misses C23's va_start
  const mode_t mode = creates ? va_arg(more, mode_t) : 0;
  va_end(more);
  // NOLINTEND(clang-analyzer-security.VAList)
  if (strstr(path, "/access/") != NULL && Fails("files", EIO)) return -1;
  return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}
