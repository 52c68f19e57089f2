// Makes bytes from outside (keys, values, paths) safe for terminals and logs.
//
// Thread-safety: pure functions.
#ifndef WHALE_COMMON_PRINTABLE_H_
#define WHALE_COMMON_PRINTABLE_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace whale {

// Escapes control characters but for tab and newline, the marks that reorder
// text, and bytes that are not UTF-8: ESC becomes \x1b. Valid JSON stays valid,
// and keeps its meaning. Backslashes stay, so a second pass changes nothing.
std::string Printable(std::string_view bytes);
// As Printable, and escapes tab and newline too.
std::string PrintableLine(std::string_view bytes);

// Replaces the middle of a text of more than `max_bytes` by a count of the
// bytes that were there.
std::string Abridged(std::string_view text, size_t max_bytes);

// A key or another input for a message: abridged, on one line, in quotes.
std::string QuotedInput(std::string_view bytes);

}  // namespace whale

#endif  // WHALE_COMMON_PRINTABLE_H_
