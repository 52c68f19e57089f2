// Makes `whale doctor` check the server that the table [serve] of its file
// describes, instead of the pools of `whale dev`.
#ifndef WHALE_TOOLS_DOCTOR_SERVICE_H_
#define WHALE_TOOLS_DOCTOR_SERVICE_H_

#include <string>

#include "absl/status/status.h"
#include "tools/doctor/checks.h"
#include "tools/options/options.h"

namespace whale::tools {

// Sets the number of pools from `workers`, the text of that flag. If the file
// has the table, also applies a server's defaults. Checks the TLS files of each
// service that has a table.
// REQUIRES: `options` are resolved. Errors: a bad --workers or --domain.
absl::Status FollowService(const Options& options, const std::string& workers,
                           DoctorFlags* flags, Findings* findings);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_DOCTOR_SERVICE_H_
