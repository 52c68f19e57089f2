// Gives what root creates in another user's directory to that user.
//
// Otherwise one run with sudo leaves private files that the service cannot
// open. Only what this process has just created changes its owner, by its
// descriptor, so no link can make root give away another file. Where owners
// cannot be changed, as on NFS with root squashing, the file stays as it is.
//
// Thread-safety: all functions may be called from any thread.
#ifndef WHALE_COMMON_OWNERSHIP_H_
#define WHALE_COMMON_OWNERSHIP_H_

#include <sys/types.h>

#include <string>

#include "common/file_descriptor.h"

namespace whale {

// REQUIRES: this process has created `fd` as `path`.
void GiveToDirectoryOwner(int fd, const std::string& path);
// The same for a file that belongs with `model` but is in another directory.
void GiveToOwnerOf(int model, int fd);

// As open with O_CREAT and O_CLOEXEC, including errno. In another user's
// directory, root does not follow a link at `path`.
FileDescriptor OpenOrCreate(const std::string& path, int flags,
                            mode_t mode = 0600);

// Creates `path` and its missing parents with mode 0700. Returns errno, or 0.
int MakePrivateDirectories(const std::string& path);

// The end of a message on a `path` that cannot be opened or created. It names
// the owner if that is the cause, and is `otherwise` if not. Keeps errno.
std::string OwnerAdvice(const std::string& path, const std::string& otherwise);

}  // namespace whale

#endif  // WHALE_COMMON_OWNERSHIP_H_
