// Refuses the files of Redis and etcd, which only those servers can read.
//
// The error has the commands that import such a file. They serve a copy, since
// both servers change their files, on loopback, and on other ports than the
// usual ones, where a host of Whale has its gateway and its own etcd.
//
// Thread-safety: the functions share no state.
#ifndef WHALE_TOOLS_RECORDS_DATABASE_FILES_H_
#define WHALE_TOOLS_RECORDS_DATABASE_FILES_H_

#include <string_view>

#include "absl/status/status.h"
#include "tools/records/lookahead.h"
#include "tools/records/records.h"

namespace whale::tools {

// Returns true for the beginning of an RDB file or of etcd's snapshot.
bool BeginsAsSnapshot(std::string_view bytes);

// `start` has read the first line. Errors: kInvalidArgument, and those of the
// source.
absl::Status CheckIsNoDatabaseFile(const ReaderOptions& options,
                                   Lookahead* start);

// For the directory of a multi-part append-only file. Errors: kInvalidArgument.
absl::Status CheckIsNoDatabaseDirectory(const ReaderOptions& options);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_DATABASE_FILES_H_
