// Words of a line, with quotes as redis-cli and redis.conf have them.
#ifndef WHALE_GATEWAY_PROTOCOL_WORDS_H_
#define WHALE_GATEWAY_PROTOCOL_WORDS_H_

#include <string>
#include <string_view>
#include <vector>

namespace whale::gateway {

// Appends the words of `line` to `words`. In "double quotes", \n, \r, \t, \a,
// \b and \xFF stand for one byte, and a backslash protects any other. In
// 'single quotes', only \' is special. Returns false, and leaves `words` empty,
// if a quote is not closed or something follows it directly.
bool SplitWords(std::string_view line, std::vector<std::string>* words);

}  // namespace whale::gateway

#endif  // WHALE_GATEWAY_PROTOCOL_WORDS_H_
