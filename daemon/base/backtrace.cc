#include "daemon/base/backtrace.h"

#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <sys/auxv.h>
#include <unistd.h>
#include <unwind.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "absl/debugging/internal/symbolize.h"
#include "absl/debugging/symbolize.h"
#include "absl/strings/str_cat.h"
#include "common/check.h"
#include "common/write_all.h"

namespace whale::daemon {
namespace {

constexpr size_t kMaxFrames = 40;
constexpr size_t kMaxFunctionNameBytes = 1024;

struct StackFrames {
  // For each frame, an address within the instruction that it is executing.
  std::array<void*, kMaxFrames> addresses = {};
  size_t count = 0;
};

bool are_backtraces_prepared = false;

_Unwind_Reason_Code AddStackFrame(_Unwind_Context* context, void* argument) {
  StackFrames& frames = *static_cast<StackFrames*>(argument);
  int is_interrupted = 0;
  const uintptr_t next = _Unwind_GetIPInfo(context, &is_interrupted);
  if (next == 0 || frames.count == kMaxFrames) return _URC_END_OF_STACK;
  // If a function ends with a call that never returns, such as abort(), the
  // return address already belongs to the next function. A frame that a signal
  // has interrupted has no return address, and may be at its first byte.
  frames.addresses[frames.count++] =
      reinterpret_cast<void*>(is_interrupted != 0 ? next : next - 1);
  return _URC_NO_REASON;
}

StackFrames CollectStackFrames() {
  StackFrames frames;
  _Unwind_Backtrace(&AddStackFrame, &frames);
  return frames;
}

// Returns a path that leads to the running program even after its file has been
// replaced or removed.
std::string LastingPathOfProgram() {
  if (getauxval(AT_BASE) != 0) return "/proc/self/exe";
  // The archive's launcher executes a dynamic loader, so that link leads to the
  // loader. The loader has put the program's path into AT_EXECFN. The
  // descriptor stays open for the life of the process.
  const char* const path = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  const int fd = open(path, O_RDONLY | O_CLOEXEC);
  return fd < 0 ? path : absl::StrCat("/proc/self/fd/", fd);
}

// Abseil opens the files that /proc/self/maps names, and after an upgrade that
// name is "whale (deleted)". Only this internal call gives it another path.
int HintAtProgram(dl_phdr_info* program, size_t /*bytes*/, void* /*unused*/) {
  const std::string path = LastingPathOfProgram();
  const uintptr_t page_mask = ~(getauxval(AT_PAGESZ) - 1);
  for (const auto& segment :
       std::span(program->dlpi_phdr, program->dlpi_phnum)) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & PF_X) == 0) continue;
    const uintptr_t begin = program->dlpi_addr + segment.p_vaddr;
    const uintptr_t end = begin + segment.p_memsz;
    absl::debugging_internal::RegisterFileMappingHint(
        reinterpret_cast<const void*>(begin & page_mask),
        reinterpret_cast<const void*>((end + ~page_mask) & page_mask),
        segment.p_offset & page_mask, path.c_str());
  }
  return 1;  // the objects after the first one are libraries
}

}  // namespace

void PrepareBacktraces() {
  WHALE_CHECK(!are_backtraces_prepared);
  absl::InitializeSymbolizer(program_invocation_name);
  dl_iterate_phdr(&HintAtProgram, nullptr);
  // The unwinder sets itself up in its first call.
  CollectStackFrames();
  are_backtraces_prepared = true;
}

void WriteBacktrace(int fd) {
  WHALE_CHECK(are_backtraces_prepared);
  const StackFrames frames = CollectStackFrames();
  for (void* const& address : std::span(frames.addresses).first(frames.count)) {
    std::array<char, kMaxFunctionNameBytes> name;
    if (absl::Symbolize(address, name.data(), name.size()) &&
        (WriteAll(fd, name.data()) != 0 || WriteAll(fd, " in ") != 0)) {
      return;
    }
    backtrace_symbols_fd(&address, 1, fd);
  }
}

}  // namespace whale::daemon
