#include "client/c/loader.h"

#include <dlfcn.h>
#include <link.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstdio>
#include <cstring>

namespace whale::c {
namespace {

template <typename... Arguments>
whale_status Refuse(Message* why, whale_status status, const char* format,
                    Arguments... arguments) {
  std::snprintf(why->text, sizeof(why->text), format, arguments...);
  why->outcome = WHALE_OUTCOME_NOT_APPLIED;
  return status;
}

// In the wheel, the module has renamed copies of its libraries.
bool IsWheel(const char* directory) {
  char copy[PATH_MAX + NAME_MAX];
  std::snprintf(copy, sizeof(copy), "%s/whale/%s.whale", directory,
                WHALE_GRPC_LIBRARY);
  return access(copy, F_OK) == 0;
}

// Returns true if the program has `symbol` from another library than the
// module's.
bool HasOther(const char* symbol, const char* library, bool is_wheel) {
  void* const found = dlsym(RTLD_DEFAULT, symbol);
  Dl_info info;
  if (found == nullptr || dladdr(found, &info) == 0) return false;
  return is_wheel || std::strstr(info.dli_fname, library) == nullptr;
}

// With RTLD_DEEPBIND, the module's libraries prefer each other's symbols to
// those of the program. This disturbs programs that replace operator new, so it
// is used only if the program has another gRPC or protobuf.
int DeepBinding(bool is_wheel) {
  return HasOther("grpc_init", WHALE_GRPC_LIBRARY, is_wheel) ||
                 HasOther("_ZN6google8protobuf23ShutdownProtobufLibraryEv",
                          WHALE_PROTOBUF_LIBRARY, is_wheel)
             ? RTLD_DEEPBIND
             : 0;
}

// Returns the table that the dynamic section has under `tag`, or null.
template <typename Entry>
const Entry* TableOf(const dl_phdr_info& library, Elf64_Sxword tag) {
  for (int i = 0; i < library.dlpi_phnum; ++i) {
    const Elf64_Phdr& segment = library.dlpi_phdr[i];
    if (segment.p_type != PT_DYNAMIC) continue;
    // glibc has relocated the entries, unless they are read-only.
    const Elf64_Addr base =
        (segment.p_flags & PF_W) != 0 ? 0 : library.dlpi_addr;
    for (const auto* entry = reinterpret_cast<const Elf64_Dyn*>(
             library.dlpi_addr + segment.p_vaddr);
         entry->d_tag != DT_NULL; ++entry) {
      if (entry->d_tag != tag) continue;
      return reinterpret_cast<const Entry*>(base + entry->d_un.d_ptr);
    }
  }
  return nullptr;
}

// A process has one copy of each GNU unique symbol, despite RTLD_LOCAL and
// RTLD_DEEPBIND. GCC makes gRPC's singletons such symbols, so two versions
// would use each other's objects, and crash. Clang makes none.
bool MayHaveUniqueSymbols(const dl_phdr_info& library) {
  const auto* symbols = TableOf<Elf64_Sym>(library, DT_SYMTAB);
  const auto* hash = TableOf<uint32_t>(library, DT_GNU_HASH);
  if (symbols == nullptr || hash == nullptr) return true;
  // Only the hash table tells where the symbols end. Its header and Bloom
  // filter come before the buckets, and an odd entry ends a bucket's chain.
  const uint32_t bucket_count = hash[0];
  const uint32_t first_symbol = hash[1];
  const uint32_t* buckets = hash + 4 + 2 * hash[2];
  const uint32_t* chains = buckets + bucket_count;
  for (uint32_t bucket = 0; bucket < bucket_count; ++bucket) {
    if (buckets[bucket] == 0) continue;
    for (uint32_t i = buckets[bucket];; ++i) {
      if (ELF64_ST_BIND(symbols[i].st_info) == STB_GNU_UNIQUE) return true;
      if (chains[i - first_symbol] % 2 != 0) break;
    }
  }
  return false;
}

// The program may have opened our gRPC by another name, such as libgrpc.so.
// Another thread may have loaded it since `ours` was looked up.
bool IsOurGrpc(const dl_phdr_info& library, const link_map* ours) {
  return (ours != nullptr && ours->l_addr == library.dlpi_addr) ||
         std::strstr(library.dlpi_name, WHALE_GRPC_LIBRARY) != nullptr;
}

// Fails if the program has a gRPC that would share objects with the system's.
whale_status CheckOtherGrpc(Message* why) {
  struct Search {
    Message* why;
    link_map* ours = nullptr;
  } search = {why};
  if (void* const ours = dlopen(WHALE_GRPC_LIBRARY, RTLD_LAZY | RTLD_NOLOAD)) {
    dlinfo(ours, RTLD_DI_LINKMAP, static_cast<void*>(&search.ours));
    dlclose(ours);
  }
  const auto visit = [](dl_phdr_info* library, size_t, void* data) -> int {
    const auto* state = static_cast<const Search*>(data);
    if (std::strstr(library->dlpi_name, "/libgrpc.so") == nullptr ||
        IsOurGrpc(*library, state->ours) || !MayHaveUniqueSymbols(*library)) {
      return WHALE_OK;
    }
    return Refuse(state->why, WHALE_UNIMPLEMENTED,
                  "this program has loaded another gRPC (%.500s), which would "
                  "crash beside the %s that libwhale needs; use Whale's Python "
                  "wheel, which has a private gRPC, or build Whale with the "
                  "program's gRPC",
                  library->dlpi_name, WHALE_GRPC_LIBRARY);
  };
  return static_cast<whale_status>(dl_iterate_phdr(visit, &search));
}

bool FindOwnDirectory(char (&directory)[PATH_MAX]) {
  static const char in_this_library = 0;
  Dl_info info;
  void* self = nullptr;
  return dladdr1(&in_this_library, &info, &self, RTLD_DL_LINKMAP) != 0 &&
         dlinfo(self, RTLD_DI_ORIGIN, directory) == 0;
}

whale_status ExplainDlopen(Message* why) {
  const char* const cause = dlerror();
  if (std::strstr(cause, std::strerror(EMFILE)) != nullptr) {
    return Refuse(why, WHALE_RESOURCE_EXHAUSTED,
                  "%s; close some, or raise `ulimit -n`", cause);
  }
  return Refuse(why, WHALE_UNIMPLEMENTED,
                "libwhale cannot load its module; install whale again: %s",
                cause);
}

}  // namespace

whale_status LoadModule(const Calls** calls, Message* why) {
  char directory[PATH_MAX];
  if (!FindOwnDirectory(directory)) {
    return Refuse(why, WHALE_INTERNAL, "%s",
                  "libwhale cannot find its own directory");
  }
  const bool is_wheel = IsWheel(directory);
  // The wheel's gRPC has no unique symbols (deploy/release/weaken.py).
  const whale_status checked = is_wheel ? WHALE_OK : CheckOtherGrpc(why);
  if (checked != WHALE_OK) return checked;

  char path[PATH_MAX + sizeof("/whale/client.so")];
  std::snprintf(path, sizeof(path), "%s/whale/client.so", directory);
  void* const module =
      dlopen(path, RTLD_NOW | RTLD_LOCAL | DeepBinding(is_wheel));
  if (module == nullptr) return ExplainDlopen(why);
  auto* const get = reinterpret_cast<GetCalls*>(dlsym(module, kCallsSymbol));
  *calls = get != nullptr ? get(WHALE_VERSION) : nullptr;
  if (*calls != nullptr) return WHALE_OK;
  return Refuse(why, WHALE_UNIMPLEMENTED,
                "%.500s is older than the libwhale %s that this program has "
                "loaded; restart the program, or install whale again",
                path, WHALE_VERSION);
}

}  // namespace whale::c
