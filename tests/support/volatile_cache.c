// For LD_PRELOAD: records how to undo the writes to $DISK_FILE since its last
// sync, so that disks.py can imitate a power loss.
//
// The undo log follows the `Disk` in $DISK_MEMORY. Each entry is an offset, a
// length, and the bytes that the write replaces.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <liburing.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "tests/support/disk.h"
#include "tests/support/native.h"

static struct Disk* disk;
static int64_t shared_bytes;
static const char* path;
static int (*real_submit)(struct io_uring*, unsigned);
// Held during a sync, which must not cover a write that began after it.
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

__attribute__((constructor)) static void Attach(void) {
  const char* const memory = getenv("DISK_MEMORY");
  path = getenv("DISK_FILE");
  REQUIRE(memory != NULL && path != NULL, "set DISK_MEMORY and DISK_FILE");
  disk = MapShared(memory, &shared_bytes);
  real_submit = dlsym(RTLD_NEXT, "io_uring_submit_and_wait");
}

// By the inode, because a new pool was opened under a temporary name.
static int IsCached(int fd) {
  struct stat opened, named;
  return fstat(fd, &opened) == 0 && stat(path, &named) == 0 &&
         opened.st_ino == named.st_ino && opened.st_dev == named.st_dev;
}

// This and posix_fadvise keep the file in the page cache. The real disk would
// only cost time, and refuse to read into the unaligned undo log.
ssize_t pread(int fd, void* bytes, size_t length, off_t offset) {
  if (IsCached(fd)) fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) & ~O_DIRECT);
  return syscall(SYS_pread64, fd, bytes, length, offset);
}

int posix_fadvise(int fd, off_t offset, off_t length, int advice) { return 0; }

static void BeforeWrite(int fd, int64_t offset, int64_t length) {
  if (!IsCached(fd)) return;
  const int64_t head[] = {offset, length};
  pthread_mutex_lock(&mutex);
  char* const entry = (char*)(disk + 1) + disk->undo_bytes;
  char* const old = entry + sizeof(head);
  REQUIRE(old - (char*)disk + length <= shared_bytes, "the undo log is full");
  memcpy(entry, head, sizeof(head));
  REQUIRE(pread(fd, old, length, offset) == length, "the file must not grow");
  // Last, because the process may be killed anywhere.
  disk->undo_bytes += old + length - entry;
  pthread_mutex_unlock(&mutex);
}

static int Sync(int call, int fd) {
  if (!IsCached(fd)) return (int)syscall(call, fd);
  pthread_mutex_lock(&mutex);
  const int result = (int)syscall(call, fd);
  if (result == 0 && !disk->ignores_syncs) disk->undo_bytes = 0;
  pthread_mutex_unlock(&mutex);
  return result;
}

ssize_t pwrite(int fd, const void* bytes, size_t length, off_t offset) {
  BeforeWrite(fd, offset, (int64_t)length);
  return syscall(SYS_pwrite64, fd, bytes, length, offset);
}

ssize_t pwrite64(int fd, const void* bytes, size_t length, off64_t offset) {
  return pwrite(fd, bytes, length, offset);
}

int io_uring_submit_and_wait(struct io_uring* ring, unsigned count) {
  for (unsigned i = ring->sq.sqe_head; i != ring->sq.sqe_tail; ++i) {
    const struct io_uring_sqe* const request =
        &ring->sq.sqes[i & *ring->sq.kring_mask];
    if (request->opcode == IORING_OP_WRITE) {
      BeforeWrite(request->fd, (int64_t)request->off, request->len);
    }
  }
  return real_submit(ring, count);
}

int fdatasync(int fd) { return Sync(SYS_fdatasync, fd); }
int fsync(int fd) { return Sync(SYS_fsync, fd); }
