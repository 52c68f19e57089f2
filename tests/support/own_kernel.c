// For LD_PRELOAD: makes the process seem to run on another kernel, whose boot
// id is in the file $BOOT_ID_FILE. That needs no root.
//
// Only streams see that id. Pools read theirs by open(), and rightly get the
// machine's, because they do share its page cache.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

FILE* fopen64(const char* path, const char* mode) {
  FILE* (*next)(const char*, const char*) = NULL;
  *(void**)&next = dlsym(RTLD_NEXT, "fopen64");
  const char* const own = getenv("BOOT_ID_FILE");
  const int is_boot_id = strcmp(path, "/proc/sys/kernel/random/boot_id") == 0;
  return next(is_boot_id && own != NULL ? own : path, mode);
}

// Builds of the C++ library differ in which of the two they call.
FILE* fopen(const char* path, const char* mode) { return fopen64(path, mode); }
