#include "tools/lock/process_tree.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/input_file.h"
#include "common/printable.h"

namespace whale::tools {

// Each thread has its own list.
std::vector<pid_t> ChildrenOf(pid_t parent) {
  using Directory = std::filesystem::directory_iterator;
  std::vector<pid_t> children;
  std::error_code error;
  for (Directory thread(absl::StrCat("/proc/", parent, "/task"), error);
       !error && thread != Directory(); thread.increment(error)) {
    const std::string list =
        ReadText((thread->path() / "children").string()).value_or("");
    for (const absl::string_view word : absl::StrSplit(list, ' ')) {
      pid_t child = 0;
      if (absl::SimpleAtoi(word, &child) && child > 0)
        children.push_back(child);
    }
  }
  return children;
}

std::vector<pid_t> WithDescendants(std::vector<pid_t> processes) {
  for (size_t i = 0; i < processes.size(); ++i) {
    const std::vector<pid_t> children = ChildrenOf(processes[i]);
    processes.insert(processes.end(), children.begin(), children.end());
  }
  return processes;
}

std::string NamesOfProcesses(const std::vector<pid_t>& processes) {
  std::vector<std::string> names;
  for (const pid_t process : processes) {
    // "17 (gzip) S ...", where the name may have any character.
    const std::string stat =
        ReadText(absl::StrCat("/proc/", process, "/stat")).value_or("");
    const size_t begin = stat.find('(') + 1;
    const size_t end = stat.rfind(')');
    if (end == std::string::npos || stat.compare(end, 3, ") Z") == 0) continue;
    names.push_back(absl::StrCat(PrintableLine(stat.substr(begin, end - begin)),
                                 " (pid ", process, ")"));
  }
  return absl::StrJoin(names, ", ");
}

}  // namespace whale::tools
