// The processes below another, by /proc.
//
// A list is no snapshot: it may miss a process that starts or gets another
// parent meanwhile. Thread-safety: any thread.
#ifndef WHALE_TOOLS_LOCK_PROCESS_TREE_H_
#define WHALE_TOOLS_LOCK_PROCESS_TREE_H_

#include <sys/types.h>

#include <string>
#include <vector>

namespace whale::tools {

// Includes those that have ended and are not reaped.
std::vector<pid_t> ChildrenOf(pid_t parent);
// Appends the descendants of all, each after its parent.
std::vector<pid_t> WithDescendants(std::vector<pid_t> processes);
// Returns "gzip (pid 17), sort (pid 18)", without those that have ended.
std::string NamesOfProcesses(const std::vector<pid_t>& processes);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_LOCK_PROCESS_TREE_H_
