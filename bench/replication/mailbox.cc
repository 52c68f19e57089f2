#include "bench/replication/mailbox.h"

#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace whale::bench::replication {

// In Base64, since a launcher may pass only text.
std::string Envelope::ToLine() const {
  return absl::StrCat(node, " ", static_cast<int>(letter.kind), " ",
                      absl::Base64Escape(letter.bytes));
}

Envelope Envelope::FromLine(const std::string& line) {
  const std::vector<std::string> words = absl::StrSplit(line, ' ');
  Envelope envelope;
  uint32_t kind = 0;
  if (words.size() != 3 || !absl::SimpleAtoi(words[0], &envelope.node) ||
      !absl::SimpleAtoi(words[1], &kind) ||
      !absl::Base64Unescape(words[2], &envelope.letter.bytes)) {
    return {0, {Letter::Kind::kFailure, "unexpected output: " + line}};
  }
  envelope.letter.kind = static_cast<Letter::Kind>(kind);
  return envelope;
}

void Mailbox::Send(const Letter& letter) const {
  static std::mutex stream_mutex;
  const std::lock_guard lock(stream_mutex);
  parent_->Send(Envelope{node_, letter}.ToLine());
}

void Mailbox::Deliver(Letter letter) {
  const std::lock_guard lock(mutex_);
  letters_.push_back(std::move(letter));
  delivered_.notify_one();
}

std::optional<Letter> Mailbox::Receive(bool waits) {
  std::unique_lock lock(mutex_);
  if (waits) delivered_.wait(lock, [this] { return !letters_.empty(); });
  if (letters_.empty()) return std::nullopt;
  Letter letter = std::move(letters_.front());
  letters_.pop_front();
  return letter;
}

}  // namespace whale::bench::replication
