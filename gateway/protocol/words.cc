#include "gateway/protocol/words.h"

#include "absl/strings/ascii.h"

namespace whale::gateway {
namespace {

int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  const char lower = absl::ascii_tolower(c);
  return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

// Returns the byte that a backslash and `letter` stand for.
char Unescaped(char letter) {
  switch (letter) {
    case 'n':
      return '\n';
    case 'r':
      return '\r';
    case 't':
      return '\t';
    case 'b':
      return '\b';
    case 'a':
      return '\a';
    default:
      return letter;
  }
}

// Reads up to the closing quote, which is the first byte of `rest`.
bool TakeQuoted(std::string_view* rest, std::string* word) {
  const char quote = rest->front();
  size_t i = 1;
  while (i < rest->size() && (*rest)[i] != quote) {
    const std::string_view next = rest->substr(i);
    const bool is_escape = next[0] == '\\' && next.size() > 1;
    if (is_escape && quote == '"' && next.size() > 3 && next[1] == 'x' &&
        HexDigit(next[2]) >= 0 && HexDigit(next[3]) >= 0) {
      word->push_back(
          static_cast<char>(HexDigit(next[2]) * 16 + HexDigit(next[3])));
      i += 4;
    } else if (is_escape && (quote == '"' || next[1] == '\'')) {
      word->push_back(Unescaped(next[1]));
      i += 2;
    } else {
      word->push_back(next[0]);
      ++i;
    }
  }
  if (i >= rest->size()) return false;
  rest->remove_prefix(i + 1);
  return rest->empty() || absl::ascii_isspace(rest->front());
}

}  // namespace

bool SplitWords(std::string_view line, std::vector<std::string>* words) {
  while (true) {
    while (!line.empty() && absl::ascii_isspace(line.front())) {
      line.remove_prefix(1);
    }
    if (line.empty()) return true;
    std::string& word = words->emplace_back();
    while (!line.empty() && !absl::ascii_isspace(line.front())) {
      if (line.front() == '"' || line.front() == '\'') {
        if (!TakeQuoted(&line, &word)) {
          words->clear();
          return false;
        }
        break;
      }
      word.push_back(line.front());
      line.remove_prefix(1);
    }
  }
}

}  // namespace whale::gateway
