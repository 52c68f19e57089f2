// Flags that may be given several times, and only on the command line.
#ifndef WHALE_TOOLS_OPTIONS_REPEATED_FLAG_H_
#define WHALE_TOOLS_OPTIONS_REPEATED_FLAG_H_

#include <string>
#include <vector>

#include "tools/options/options.h"

namespace whale::tools {

// `names`: such as "-p,--property". `values` outlives `app`.
void AddRepeatedFlag(CLI::App* app, const std::string& names,
                     const std::string& kind, std::vector<std::string>* values,
                     const std::string& help);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_OPTIONS_REPEATED_FLAG_H_
