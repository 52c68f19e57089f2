// The part of nbdkit's plugin interface, version 2, that the plugin uses.
//
// nbdkit-plugin(3) promises that this binary interface stays. It is declared
// here because Debian's package of the header depends on nbdkit, which the
// build must not need. nbdkit_abi_test.cc compares it with that header.
#ifndef WHALE_VOLUME_NBD_NBDKIT_ABI_H_
#define WHALE_VOLUME_NBD_NBDKIT_ABI_H_

#include <cstdint>

// nbdkit provides these.
extern "C" {
struct nbdkit_extents;
int nbdkit_add_extent(nbdkit_extents* extents, uint64_t offset, uint64_t length,
                      uint32_t type);
// Fails if the connection of the calling thread is closed.
int nbdkit_nanosleep(unsigned sec, unsigned nsec);
}

namespace whale::volume::nbdkit {

inline constexpr int kApiVersion = 2;
inline constexpr int kThreadModelParallel = 3;
inline constexpr uint32_t kFlagFua = 2;
inline constexpr int kFuaNative = 2;
inline constexpr uint32_t kExtentHoleOfZeros = 3;

// Callbacks that fail return -1.
struct Plugin {
  uint64_t size_bytes = sizeof(Plugin);
  int api_version = kApiVersion;
  int thread_model = kThreadModelParallel;
  const char* name;
  const char* longname;
  const char* version;
  const char* description;
  void (*load)();
  void (*unload)();
  int (*config)(const char* key, const char* value);
  void* unused_1[2];
  void* (*open)(int is_read_only);
  void (*close)(void* handle);
  int64_t (*get_size)(void* handle);
  void* unused_2[9];
  int errno_is_preserved;
  void* unused_3[2];
  int (*can_fua)(void* handle);
  int (*pread)(void* handle, void* buffer, uint32_t bytes, uint64_t offset,
               uint32_t flags);
  int (*pwrite)(void* handle, const void* buffer, uint32_t bytes,
                uint64_t offset, uint32_t flags);
  int (*flush)(void* handle, uint32_t flags);
  int (*trim)(void* handle, uint32_t bytes, uint64_t offset, uint32_t flags);
  int (*zero)(void* handle, uint32_t bytes, uint64_t offset, uint32_t flags);
  const char* magic_config_key;
  int (*can_multi_conn)(void* handle);
  void* can_extents;
  int (*extents)(void* handle, uint32_t bytes, uint64_t offset, uint32_t flags,
                 nbdkit_extents* extents);
  void* unused_4[3];
  int (*can_fast_zero)(void* handle);
  void* unused_5[2];
  int (*after_fork)();
};

}  // namespace whale::volume::nbdkit

#endif  // WHALE_VOLUME_NBD_NBDKIT_ABI_H_
