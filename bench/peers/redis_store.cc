#include "bench/peers/redis_store.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "bench/monotonic.h"
#include "common/check.h"
#include "common/status_macros.h"

namespace whale::bench::peers {
namespace {

constexpr std::string_view kSetAnswer = "+OK\r\n";
constexpr size_t kZaddAnswerBytes = 4;  // ":0\r\n" or ":1\r\n"
constexpr int kTimeoutMs = 10'000;

void AppendBulk(std::string* out, std::string_view text) {
  absl::StrAppend(out, "$", text.size(), "\r\n");
  out->append(text);
  out->append("\r\n");
}

void AppendCommand(std::string* out,
                   std::initializer_list<std::string_view> words) {
  absl::StrAppend(out, "*", words.size(), "\r\n");
  for (const std::string_view word : words) AppendBulk(out, word);
}

std::string WaitCommand(uint32_t replicas) {
  std::string out;
  AppendCommand(&out,
                {"WAIT", std::to_string(replicas), std::to_string(kTimeoutMs)});
  return out;
}

// Takes a line such as "$5\r\n". Returns nullopt if it is not complete.
std::optional<size_t> TakeLength(std::string_view* in) {
  const size_t end = in->find("\r\n");
  if (end == std::string_view::npos || end == 0) return std::nullopt;
  size_t length = SIZE_MAX;  // stays for nil
  std::from_chars(in->data() + 1, in->data() + end, length);
  in->remove_prefix(end + 2);
  return length;
}

// Returns nullopt until the array of strings is complete. Nil counts as empty.
std::optional<std::vector<std::string_view>> ParseStrings(std::string_view in) {
  const std::optional<size_t> count = TakeLength(&in);
  if (!count) return std::nullopt;
  std::vector<std::string_view> strings;
  while (strings.size() < *count) {
    const std::optional<size_t> length = TakeLength(&in);
    if (length == SIZE_MAX) {
      strings.emplace_back();
      continue;
    }
    if (!length || in.size() < *length + 2) return std::nullopt;
    strings.push_back(in.substr(0, *length));
    in.remove_prefix(*length + 2);
  }
  return strings;
}

absl::Status Errno(const char* what) {
  return absl::UnavailableError(absl::StrCat(what, ": ", strerror(errno)));
}

struct RedisAddress {
  union {
    sockaddr any;
    sockaddr_in ip;
    sockaddr_un local;
  };
  socklen_t bytes;
};

absl::StatusOr<RedisAddress> AddressOf(const RedisOptions& options) {
  const std::string& path = options.socket_path;
  if (!path.empty()) {
    sockaddr_un local{.sun_family = AF_UNIX};
    if (path.size() >= sizeof(local.sun_path)) {
      return absl::InvalidArgumentError(
          path + " is too long for a Unix socket; choose a shorter path");
    }
    path.copy(local.sun_path, path.size());
    return RedisAddress{.local = local, .bytes = sizeof(local)};
  }
  sockaddr_in ip{.sin_family = AF_INET, .sin_port = htons(options.port)};
  if (inet_pton(AF_INET, options.host.c_str(), &ip.sin_addr) != 1) {
    return absl::InvalidArgumentError(options.host + " is no IPv4 address");
  }
  return RedisAddress{.ip = ip, .bytes = sizeof(ip)};
}

}  // namespace

RedisStore::RedisStore(const RedisOptions& options)
    : options_(options),
      value_head_(absl::StrCat("$", options.value_bytes, "\r\n")),
      wait_(WaitCommand(options.wait_replicas)),
      wait_answer_(absl::StrCat(":", options.wait_replicas, "\r\n")),
      connections_(options.gather ? 1 : options.connections) {}

RedisStore::~RedisStore() {
  for (const Connection& connection : connections_) {
    if (connection.fd >= 0) close(connection.fd);
  }
  if (epoll_ >= 0) close(epoll_);
}

absl::StatusOr<std::unique_ptr<ycsb::Store>> RedisStore::Open(
    const RedisOptions& options) {
  std::unique_ptr<RedisStore> store(new RedisStore(options));
  WHALE_RETURN_IF_ERROR(store->Connect());
  return std::unique_ptr<ycsb::Store>(std::move(store));
}

absl::Status RedisStore::Connect() {
  epoll_ = epoll_create1(EPOLL_CLOEXEC);
  if (epoll_ < 0) return Errno("epoll_create1");
  WHALE_ASSIGN_OR_RETURN(const RedisAddress address, AddressOf(options_));
  for (uint32_t i = 0; i < connections_.size(); ++i) {
    const int fd = socket(address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return Errno("socket");
    connections_[i].fd = fd;
    if (connect(fd, &address.any, address.bytes) != 0) {
      return Errno("connecting to Redis");
    }
    if (address.any.sa_family == AF_INET) {
      const int on = 1;
      setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    }
    const timeval timeout{kTimeoutMs / 1000, 0};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.u32 = i;
    if (epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) {
      return Errno("epoll_ctl");
    }
    idle_.push_back(i);
  }
  return absl::OkStatus();
}

RedisStore::Connection& RedisStore::Claim() {
  if (options_.gather) return connections_[0];
  WHALE_CHECK(!idle_.empty());
  Connection& connection = connections_[idle_.back()];
  idle_.pop_back();
  return connection;
}

void RedisStore::Read(std::string_view key, ReadDone done) {
  Connection& c = Claim();
  c.out.append("*2\r\n$3\r\nGET\r\n");
  AppendBulk(&c.out, key);
  c.due.push_back({std::move(done), nullptr});
  Submit(&c, false);
}

void RedisStore::Write(std::string_view key, std::string_view value,
                       WriteDone done) {
  Connection& c = Claim();
  c.out.append("*3\r\n$3\r\nSET\r\n");
  AppendBulk(&c.out, key);
  AppendBulk(&c.out, value);
  c.due.push_back({nullptr, std::move(done)});
  Submit(&c, true);
}

void RedisStore::Insert(std::string_view key, std::string_view value,
                        WriteDone done) {
  if (!options_.index) return Write(key, value, std::move(done));
  Connection& c = Claim();
  // Equal scores order the keys by their bytes.
  AppendCommand(&c.out, {"SET", key, value});
  AppendCommand(&c.out, {"ZADD", options_.index_key, "0", key});
  c.due.push_back({nullptr, std::move(done), /*is_indexed=*/true});
  Submit(&c, true);
}

void RedisStore::Scan(std::string_view start, uint64_t count, ScanDone done) {
  if (options_.gather) {
    return done(absl::UnimplementedError("scans cannot be gathered"));
  }
  Connection& c = Claim();
  AppendCommand(
      &c.out, {"ZRANGEBYLEX", options_.index_key, "[" + std::string(start), "+",
               "LIMIT", "0", std::to_string(count)});
  c.scan = std::move(done);
  Submit(&c, false);
}

size_t RedisStore::ContinueScan(Connection* connection) {
  const auto strings = ParseStrings(connection->in);
  if (!strings) return 0;
  std::vector<ycsb::Record>& records = connection->scanned;
  if (records.empty() && !strings->empty()) {
    absl::StrAppend(&connection->out, "*", strings->size() + 1, "\r\n");
    AppendBulk(&connection->out, "MGET");
    for (const std::string_view key : *strings) {
      AppendBulk(&connection->out, key);
      records.push_back({.key = std::string(key)});
    }
    connection->in.clear();
    Send(connection);
    return 0;
  }
  if (strings->size() != records.size()) return Fail("MGET has another length");
  for (size_t i = 0; i < records.size(); ++i) records[i].value = (*strings)[i];
  connection->in.clear();
  Release(connection);
  std::exchange(connection->scan, nullptr)(std::exchange(records, {}));
  return 1;
}

void RedisStore::Submit(Connection* connection, bool write) {
  ++in_flight_;
  connection->out_writes |= write;
  if (!options_.gather) Send(connection);
}

void RedisStore::Send(Connection* connection) {
  if (connection->out_writes && options_.wait_replicas > 0) {
    connection->out.append(wait_);
    connection->due.emplace_back();
    ++open_waits_;
  }
  connection->out_writes = false;
  size_t sent = 0;
  while (broken_.ok() && sent < connection->out.size()) {
    const ssize_t n = send(connection->fd, connection->out.data() + sent,
                           connection->out.size() - sent, MSG_NOSIGNAL);
    if (n < 0) {
      broken_ = Errno("sending to Redis");
    } else {
      sent += n;
    }
  }
  connection->out.clear();
}

size_t RedisStore::Poll(int64_t wait_ns) {
  if (in_flight_ == 0) return 0;
  // With a rate, writes come one by one, and a WAIT for each would block the
  // connection each time. So they gather until the last WAIT has ended.
  const bool holds_back = options_.is_paced && open_waits_ > 0;
  if (options_.gather && !holds_back && !connections_[0].out.empty()) {
    Send(&connections_[0]);
  }
  if (!broken_.ok()) return Fail("");
  if (options_.is_paced) return WaitAtMost(wait_ns);
  return connections_.size() == 1 ? Receive(&connections_[0]) : WaitForAny();
}

size_t RedisStore::WaitAtMost(int64_t wait_ns) {
  pollfd any{.fd = epoll_, .events = POLLIN};
  const timespec wait = absl::ToTimespec(absl::Nanoseconds(wait_ns));
  if (ppoll(&any, 1, &wait, nullptr) > 0) {
    silent_since_ns_ = 0;
    return connections_.size() == 1 ? Receive(&connections_[0]) : WaitForAny();
  }
  if (silent_since_ns_ == 0) silent_since_ns_ = MonotonicNs();
  const int64_t silent_ms = (MonotonicNs() - silent_since_ns_) / 1'000'000;
  return silent_ms > kTimeoutMs ? Fail("no answer from Redis in time") : 0;
}

size_t RedisStore::WaitForAny() {
  std::array<epoll_event, 64> events;
  const int n = epoll_wait(epoll_, events.data(), events.size(), kTimeoutMs);
  if (n <= 0) return Fail("no answer from Redis in time");
  size_t ran = 0;
  for (int i = 0; i < n && broken_.ok(); ++i) {
    ran += Receive(&connections_[events[i].data.u32]);
  }
  return ran;
}

size_t RedisStore::Receive(Connection* connection) {
  std::array<char, 64 * 1024> bytes;
  const ssize_t n = recv(connection->fd, bytes.data(), bytes.size(), 0);
  if (n <= 0) return Fail("no answer from Redis in time, or it has gone");
  connection->in.append(bytes.data(), n);
  const std::string& in = connection->in;
  if (connection->scan && in[0] == '*') return ContinueScan(connection);
  return TakeReplies(connection);
}

size_t RedisStore::TakeReplies(Connection* connection) {
  size_t ran = 0;
  std::string_view left = connection->in;
  const auto unexpected = [&] {
    return ran + Fail("Redis replied " + std::string(left.substr(0, 200)));
  };
  while (!left.empty()) {
    if (connection->due.empty()) return unexpected();
    Due& next = connection->due.front();
    std::string_view head = ":";
    size_t bytes = wait_answer_.size();
    if (next.read) {
      head = value_head_;
      bytes = head.size() + options_.value_bytes + 2;
    } else if (next.write) {
      head = next.is_indexed ? "+OK\r\n:" : kSetAnswer;
      bytes = kSetAnswer.size() + (next.is_indexed ? kZaddAnswerBytes : 0);
    }
    // An error or nil may be shorter than the expected reply.
    if (!head.starts_with(left.substr(0, head.size()))) return unexpected();
    if (left.size() < bytes) break;
    Due due = std::move(next);
    connection->due.pop_front();
    ran += Finish(connection, std::move(due), left.substr(0, bytes));
    left.remove_prefix(bytes);
  }
  connection->in.erase(0, connection->in.size() - left.size());
  return ran;
}

size_t RedisStore::Finish(Connection* connection, Due due,
                          std::string_view reply) {
  if (due.read) {
    Release(connection);
    due.read(
        std::string(reply.substr(value_head_.size(), options_.value_bytes)));
    return 1;
  }
  uint32_t replicas = 0;
  if (due.write) {
    connection->unreplicated.push_back(std::move(due.write));
    if (options_.wait_replicas > 0) return 0;
  } else {
    --open_waits_;
    std::from_chars(reply.data() + 1, reply.data() + reply.size(), replicas);
  }
  set_copies(1 + replicas);
  const absl::Status status =
      replicas >= options_.wait_replicas
          ? absl::OkStatus()
          : absl::UnavailableError(
                "fewer replicas than --wait asks for have the write");
  const size_t writes = connection->unreplicated.size();
  for (WriteDone& done : connection->unreplicated) {
    Release(connection);
    done(status);
  }
  connection->unreplicated.clear();
  return writes;
}

// Comes before an operation's callback, which may start the next one.
void RedisStore::Release(Connection* connection) {
  --in_flight_;
  if (options_.gather) return;
  idle_.push_back(static_cast<uint32_t>(connection - connections_.data()));
}

size_t RedisStore::Fail(const std::string& what) {
  if (broken_.ok()) broken_ = absl::UnavailableError(what);
  size_t ran = 0;
  idle_.clear();
  for (uint32_t i = 0; i < connections_.size(); ++i) {
    std::deque<Due> due = std::exchange(connections_[i].due, {});
    std::erase_if(due, [](const Due& one) { return !one.read && !one.write; });
    for (WriteDone& done : std::exchange(connections_[i].unreplicated, {})) {
      due.push_back({nullptr, std::move(done)});
    }
    in_flight_ -= due.size();
    idle_.push_back(i);
    if (ScanDone scan = std::exchange(connections_[i].scan, nullptr)) {
      --in_flight_;
      scan(broken_);
      ++ran;
    }
    for (Due& one : due) {
      one.write ? one.write(broken_) : one.read(broken_);
      ++ran;
    }
  }
  return ran;
}

}  // namespace whale::bench::peers
