// Notices input that may have ended early. A pipe hides that its writer has
// failed: the reader sees an ordinary end.
//
// Thread-safety: none.
#ifndef WHALE_TOOLS_RECORDS_EARLY_END_H_
#define WHALE_TOOLS_RECORDS_EARLY_END_H_

#include "common/input_file.h"
#include "tools/records/records.h"

namespace whale::tools {

// Also true for a socket, which ssh and some shells give in place of a pipe.
bool IsPipe(const InputFile& file);

// Passes the bytes on, and warns at the end if there were none. With
// `has_lines`, it also warns if the last line has no end; editors omit that
// too, so in a file it is no error. An end between two lines is not noticed.
ByteSource WarnOfEarlyEnd(ByteSource source, bool has_lines, Warn warn);

// Passes the bytes on, but fails in place of an end within a line, so that no
// reader takes the rest of a record for a record. Errors: kInvalidArgument.
ByteSource RefuseCutLine(ByteSource source);

}  // namespace whale::tools

#endif  // WHALE_TOOLS_RECORDS_EARLY_END_H_
