// Lines of text between a benchmark and one of its processes.
//
// Thread-safety: one thread may send while another receives. Ownership: it
// borrows the descriptors.
#ifndef WHALE_BENCH_HOSTS_LINE_STREAM_H_
#define WHALE_BENCH_HOSTS_LINE_STREAM_H_

#include <optional>
#include <string>
#include <string_view>

namespace whale::bench {

class LineStream {
 public:
  LineStream(int input, int output) : input_(input), output_(output) {}

  // The line may have any bytes. It is lost if the other end is gone, which the
  // next Receive notices.
  void Send(std::string_view line) const;
  // Returns nothing at the end of the input, after a signal, or if no bytes
  // came for `wait_ms`. -1: waits for a line or the end.
  std::optional<std::string> Receive(int wait_ms = -1);
  bool has_ended() const { return has_ended_; }
  int input() const { return input_; }

 private:
  int input_;
  int output_;
  std::string received_;
  bool has_ended_ = false;
};

}  // namespace whale::bench

#endif  // WHALE_BENCH_HOSTS_LINE_STREAM_H_
