// Commands on all keys. They go through the store's list page by page.
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/random/random.h"
#include "absl/strings/ascii.h"
#include "common/prng.h"
#include "common/units.h"
#include "gateway/command.h"
#include "gateway/commands/fanout.h"
#include "gateway/draft.h"
#include "gateway/glob.h"
#include "gateway/numbers.h"
#include "gateway/scan_cursor.h"
#include "gateway/session.h"

namespace whale::gateway {
namespace {

// Keys that one reply may return.
constexpr size_t kMostKeyBytes = 64 << 20;
// RANDOMKEY chooses among the keys of so many pages.
constexpr int kRandomPages = 16;

// A walk over keys for one call. It lives as long as the store answers it.
class Listing : public std::enable_shared_from_this<Listing> {
 public:
  Listing(Call* call, ListOptions options)
      : call_(*call), options_(std::move(options)) {}
  virtual ~Listing() = default;

  void Start() {
    call_.KeepArguments();
    Next();
  }

 protected:
  void Next() {
    call_.store().ListKeys(
        options_, [self = shared_from_this()](absl::StatusOr<ListResult> page) {
          if (!page.ok()) return self->call_.FinishWithError(page.status());
          self->options_.cursor = page->cursor;
          self->OnPage(std::move(*page));
        });
  }
  // Calls Next, or finishes the call.
  virtual void OnPage(ListResult page) = 0;

  bool is_at_end() const { return options_.cursor.empty(); }

  Call& call_;
  ListOptions options_;
};

// The bytes with which every key of a pattern begins.
std::string PrefixOf(std::string_view pattern) {
  pattern = pattern.substr(0, kMaxKeyBytes);
  return std::string(pattern.substr(0, pattern.find_first_of("*?[\\")));
}

// ----------------------------------------------------------------- SCAN, KEYS

// `cursor`: of SCAN; nullopt for KEYS.
void FinishWithKeys(Call& call, std::optional<uint64_t> cursor,
                    const std::vector<std::string>& keys) {
  Reply& reply = call.reply();
  if (cursor) {
    reply.Array(2);
    reply.Bulk(std::to_string(*cursor));
  }
  reply.Array(keys.size());
  for (const std::string& key : keys) reply.Bulk(key);
  call.Finish();
}

// The end of SCAN with TYPE. A list does not tell types, so each key is read.
class TypeFilter final : public Fanout {
 public:
  using Fanout::Fanout;

  void Start(std::vector<std::string> keys, const std::string& type,
             uint64_t cursor) {
    keys_ = std::move(keys);
    type_ = type;
    ForEach(
        keys_.size(),
        [this](size_t i) {
          call_.store().Get(
              keys_[i], OnRead([this, i](auto& read) {
                if (read.ok() && Entry(*std::move(read)).type_name() == type_) {
                  found_.push_back(keys_[i]);
                }
              }));
        },
        [this, cursor] { FinishWithKeys(call_, cursor, found_); });
  }

 private:
  std::vector<std::string> keys_;
  std::string type_;
  std::vector<std::string> found_;
};

struct SearchOptions {
  std::string_view pattern = "*";
  bool is_scan = false;             // the reply has one page and a cursor
  std::optional<std::string> type;  // in lower case
};

class Search final : public Listing {
 public:
  Search(Call* call, ListOptions options, const SearchOptions& search)
      : Listing(call, std::move(options)),
        pattern_(search.pattern),
        is_scan_(search.is_scan),
        type_(search.type) {}

 private:
  void OnPage(ListResult page) override {
    for (ListedKey& listed : page.keys) {
      if (!pattern_.Matches(listed.key)) continue;
      bytes_ += listed.key.size();
      keys_.push_back(std::move(listed.key));
    }
    if (bytes_ > kMostKeyBytes) {
      call_.FinishWithError(
          "ERR the keys have more than 64 MiB together; use SCAN");
      return;
    }
    const std::optional<uint64_t> cursor =
        is_at_end() ? 0 : ScanCursorTo(options_.cursor);
    if (!is_at_end() && (!is_scan_ || !cursor)) return Next();
    if (type_) {
      return std::make_shared<TypeFilter>(&call_)->Start(
          std::move(keys_), *type_, cursor.value_or(0));
    }
    FinishWithKeys(call_, is_scan_ ? cursor : std::nullopt, keys_);
  }

  const Glob pattern_;
  const bool is_scan_;
  const std::optional<std::string> type_;
  std::vector<std::string> keys_;
  size_t bytes_ = 0;
};

void StartSearch(Call& call, ListOptions options, const SearchOptions& search) {
  if (search.pattern.size() > kMaxPatternBytes) {
    return call.FinishWithError(kPatternTooLong);
  }
  options.prefix = PrefixOf(search.pattern);
  std::make_shared<Search>(&call, std::move(options), search)->Start();
}

// SCAN CURSOR [MATCH PATTERN] [COUNT N] [TYPE TYPE]
void RunScan(Call& call) {
  const std::optional<int64_t> cursor = ParseInteger(call[1]);
  if (!cursor || *cursor < 0) {
    call.FinishWithError("ERR invalid cursor");
    return;
  }
  ListOptions options{.cursor = ListCursorAt(static_cast<uint64_t>(*cursor)),
                      .most_keys = 10};
  SearchOptions search{.is_scan = true};
  for (size_t i = 2; i < call.size(); i += 2) {
    if (i + 1 == call.size()) return call.FinishWithSyntaxError();
    if (call.Is(i, "match")) {
      search.pattern = call[i + 1];
    } else if (call.Is(i, "count")) {
      const std::optional<int64_t> count = ParseInteger(call[i + 1]);
      if (!count) {
        call.FinishWithError("ERR value is not an integer or out of range");
        return;
      }
      if (*count < 1) return call.FinishWithSyntaxError();
      options.most_keys = static_cast<uint64_t>(*count);
    } else if (call.Is(i, "type")) {
      search.type = absl::AsciiStrToLower(std::string(call[i + 1]));
    } else {
      return call.FinishWithSyntaxError();
    }
  }
  StartSearch(call, std::move(options), search);
}

void RunKeys(Call& call) { StartSearch(call, {}, {.pattern = call[1]}); }

// ---------------------------------------------------------- DBSIZE, RANDOMKEY

class Count final : public Listing {
 public:
  explicit Count(Call* call) : Listing(call, {.mode = ListMode::kCount}) {}

 private:
  void OnPage(ListResult page) override {
    count_ +=
        static_cast<int64_t>(page.count ? page.count->keys : page.keys.size());
    if (!is_at_end()) return Next();
    call_.reply().Integer(count_);
    call_.Finish();
  }

  int64_t count_ = 0;
};

void RunDbSize(Call& call) { std::make_shared<Count>(&call)->Start(); }

// Begins anywhere, and takes any of the next keys.
class Choice final : public Listing {
 public:
  explicit Choice(Call* call)
      : Listing(call, {}),
        random_(call->draft() != nullptr
                    ? call->draft()->NextSeed()
                    : absl::Uniform<uint64_t>(absl::BitGen())) {
    options_.cursor = ListCursorAt(random_.Below(kScanCursorsPerShard));
  }

 private:
  void OnPage(ListResult page) override {
    for (ListedKey& listed : page.keys) {
      ++seen_;
      if (random_.Below(seen_) == 0) {
        chosen_ = std::move(listed.key);
      }
    }
    ++pages_;
    // After the last key comes the first one, but only once.
    if (is_at_end() && !std::exchange(has_wrapped_, true)) return Next();
    if (!is_at_end() && (pages_ < kRandomPages || !chosen_)) return Next();
    if (chosen_) {
      call_.reply().Bulk(*chosen_);
    } else {
      call_.reply().Null();
    }
    call_.Finish();
  }

  Prng random_;
  std::optional<std::string> chosen_;
  uint64_t seen_ = 0;
  int pages_ = 0;
  bool has_wrapped_ = false;
};

void RunRandomKey(Call& call) { std::make_shared<Choice>(&call)->Start(); }

// --------------------------------------------------------- FLUSHDB, FLUSHALL

// Deletes the keys of a page at the same time, then those of the next one.
class Flush final : public Fanout {
 public:
  // `of_all`: every database, and not only the call's.
  Flush(Call* call, bool of_all)
      : Fanout(call),
        store_(
            call->session().database()->store(of_all ? 0 : call->database())),
        has_more_databases_(of_all &&
                            call->session().database()->has_numbered()) {}

  void Start() {
    call_.KeepArguments();
    Next();
  }

 private:
  void Next() {
    options_.cursor = page_.cursor;
    store_.ListKeys(options_, [this, self = shared_from_this()](
                                  absl::StatusOr<ListResult> page) {
      if (!page.ok()) return FinishWithFailure(AsReadFailure(page.status()));
      page_ = *std::move(page);
      DeletePage();
    });
  }

  void DeletePage() {
    ForEach(
        page_.keys.size(),
        [this](size_t i) {
          store_.Write(DeleteOf(page_.keys[i].key),
                       OnWritten([](const auto&) {}));
        },
        [this] {
          if (!page_.cursor.empty()) return Next();
          if (std::exchange(has_more_databases_, false)) {
            options_ = {.prefix = AllDatabasesPrefix(), .with_reserved = true};
            return Next();
          }
          call_.reply().Ok();
          call_.Finish();
        });
  }

  Store& store_;
  bool has_more_databases_;
  ListOptions options_;
  ListResult page_;
};

void RunFlush(Call& call) {
  if (call.size() > 2 ||
      (call.size() == 2 && !call.Is(1, "sync") && !call.Is(1, "async"))) {
    return call.FinishWithSyntaxError();
  }
  if (!call.session().facts().may_flush) {
    call.FinishWithError(
        "NOPERM this deletes all keys of the cluster; start the gateway with "
        "--allow-flush to permit it");
    return;
  }
  std::make_shared<Flush>(&call, call.command().name == "flushall")->Start();
}

constexpr uint32_t kReadsAll = kReads | kAllKeys;

constexpr Command kListing[] = {
    {"scan", -2, kReadsAll, 0, 0, 0, "generic", "Lists keys, some at a time",
     &RunScan},
    {"keys", 2, kReadsAll, 0, 0, 0, "generic", "Lists all keys of a pattern",
     &RunKeys},
    {"dbsize", 1, kReadsAll, 0, 0, 0, "server", "Counts the keys", &RunDbSize},
    {"randomkey", 1, kReadsAll, 0, 0, 0, "generic", "Returns any key",
     &RunRandomKey},
    {"flushdb", -1, kWrites | kAllKeys, 0, 0, 0, "server",
     "Deletes all keys of the database", &RunFlush},
    {"flushall", -1, kWrites | kAllKeys, 0, 0, 0, "server", "Deletes all keys",
     &RunFlush},
};

}  // namespace

std::span<const Command> ListingCommands() { return kListing; }

}  // namespace whale::gateway
