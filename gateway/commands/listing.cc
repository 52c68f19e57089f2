// Commands on all keys. They go through the store's list page by page, and KEYS
// through a snapshot of each shard.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "common/check.h"
#include "common/units.h"
#include "gateway/call/fanout.h"
#include "gateway/draft/draft.h"
#include "gateway/lua/script_scans.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/glob.h"
#include "gateway/protocol/numbers.h"
#include "gateway/protocol/scan_cursor.h"
#include "gateway/session/session.h"
#include "gateway/store/database_keys.h"
#include "proto/snapshot.h"

namespace whale::gateway {
namespace {

// Keys that one reply may return.
constexpr size_t kMostKeyBytes = 64 << 20;
// RANDOMKEY chooses among the keys of so many pages, of up to so many keys.
constexpr int kRandomPages = 16;
constexpr uint64_t kRandomPageKeys = 256;

// Gets each page, and returns true for the next one. Else it finishes the call.
using PageTaker = std::function<bool(KeyPage& page)>;

// On a draft, one page has all keys.
void Walk(Call& call, int database, ListOptions options, PageTaker take) {
  if (call.draft() != nullptr) {
    KeyPage page;
    for (std::string& key : call.draft()->List(options.prefix)) {
      page.keys.push_back({.key = std::move(key)});
    }
    while (take(page)) page = {};
    return;
  }
  call.KeepArguments();
  WalkKeys(call.session().database()->store(database), std::move(options),
           [&call, take = std::move(take)](auto& page) mutable {
             if (page.ok()) {
               call.OnProgress();
               return take(*page);
             }
             call.FinishWithError(page.status());
             return false;
           });
}

uint64_t ShardAt(const std::string& cursor) {
  return ScanCursorTo(cursor).value_or(0) / kScanCursorsPerShard;
}

// Meets no key twice. A list waits at a shard until its split has ended. So
// this begins after the last shard has replied, and again if there is another.
void WalkOnce(Call& call, const ListOptions& options, const PageTaker& take,
              uint64_t shards = 1) {
  if (call.draft() != nullptr) return Walk(call, 0, options, take);
  const ClusterStore& cluster = call.session().database()->cluster();
  shards = std::max<uint64_t>(shards, cluster.placement().shards);
  const auto walk = [&call, options, take, shards](const ListResult&) {
    Walk(call, call.database(), options,
         [&call, options, take, shards, own = take](KeyPage& page) {
           if (ShardAt(page.cursor) < shards) return own(page);
           WalkOnce(call, options, take, ShardAt(page.cursor) + 1);
           return false;
         });
    return false;
  };
  Walk(call, 0, {.cursor = ListCursorAt(shards * kScanCursorsPerShard - 1)},
       walk);
}

// Gives `own` the keys of one snapshot of each shard, from the request's on.
// After a split or a failover, it begins again with a fresh copy of `take`.
void WalkSnapshots(Call& call, const std::string& prefix, const PageTaker& take,
                   client::SnapshotRequest request = {},
                   PageTaker own = nullptr) {
  ClusterStore& cluster = call.session().database()->cluster();
  if (own == nullptr) {
    call.KeepArguments();
    own = take;
    request.shards = cluster.placement().shards;
    request.flags =
        wire::kOfPrefix | (call.database() == 0 ? 0 : wire::kWithReserved);
  }
  // A prefix that no key can have is shortened, and `take` matches the keys.
  const std::string stored =
      StoredKey(call.database(), prefix).substr(0, kMaxKeyBytes);
  request.names = stored;
  cluster.Snapshot(request, [&call, prefix, take, request, own = std::move(own),
                             bytes = std::string()](const auto& part) mutable {
    if (absl::IsFailedPrecondition(part.status()) ||
        absl::IsAborted(part.status())) {
      call.owner().Drop(call);
      WalkSnapshots(call, prefix, take);
      return false;
    }
    if (!part.ok()) {
      call.FinishWithError(part.status());
      return false;
    }
    call.OnProgress();
    // A page may end within a name.
    std::string_view names = bytes.append(part->bytes);
    const size_t skipped = call.database() == 0 ? 0 : kDatabasePrefixBytes;
    KeyPage page;
    for (wire::Name name; (name = wire::TakeName(&names)).key.size() >=
                          std::max<size_t>(skipped, 1);)
      page.keys.push_back({.key = std::string(name.key.substr(skipped))});
    bytes.erase(0, bytes.size() - names.size());
    const bool has_next_shard =
        part->rest_bytes == 0 && ++request.shard < request.shards;
    if (part->rest_bytes > 0 || has_next_shard) page.cursor = "more";
    if (!own(page)) return false;
    if (has_next_shard)
      WalkSnapshots(call, prefix, take, request, std::move(own));
    return !has_next_shard;
  });
}

// The bytes with which every key of a pattern begins.
std::string PrefixOf(std::string_view pattern) {
  pattern = pattern.substr(0, kMaxKeyBytes);
  return std::string(pattern.substr(0, pattern.find_first_of("*?[\\")));
}

// ----------------------------------------------------------------- SCAN, KEYS

// Bits of a cursor that tell the cluster.
constexpr uint64_t kCursorTagUnit = kScanCursorsPerShard << 16;
uint64_t CursorTag(Call& call) {
  const ClusterStore& cluster = call.session().database()->cluster();
  return 1 + cluster.cluster_hash() % 255;
}

// `cursor`: of SCAN; nullopt for KEYS.
void FinishWithKeys(Call& call, std::optional<uint64_t> cursor,
                    const std::vector<std::string>& keys) {
  Reply& reply = call.reply();
  if (cursor) {
    reply.Array(2);
    reply.Bulk(
        std::to_string(*cursor == 0 || IsPageCursor(*cursor)
                           ? *cursor
                           : *cursor + CursorTag(call) * kCursorTagUnit));
  }
  reply.Array(keys.size());
  for (const std::string& key : keys) reply.Bulk(key);
  call.Finish();
}

struct SearchOptions {
  std::string_view pattern = "*";
  bool is_scan = false;             // the reply has one page and a cursor
  std::optional<std::string> type;  // in lower case
};

void StartSearch(Call& call, ListOptions options, const SearchOptions& search) {
  if (search.pattern.size() > kMaxPatternBytes) {
    return call.FinishWithError(kPatternTooLong);
  }
  options.prefix = PrefixOf(search.pattern);
  // Most patterns are a prefix and a star, which is faster to match as such.
  const bool is_prefix = search.pattern.substr(options.prefix.size()) == "*";
  const PageTaker take =
      [&call, search, prefix = options.prefix, is_prefix,
       pattern = Glob(search.pattern), bytes = size_t{0},
       keys = std::vector<std::string>()](KeyPage& page) mutable {
        const size_t before = bytes + keys.size() * sizeof(std::string);
        WHALE_CHECK(!search.type || page.types.size() == page.keys.size());
        for (size_t i = 0; i < page.keys.size(); ++i) {
          if (search.type && page.types[i] != *search.type) continue;
          std::string& key = page.keys[i].key;
          if (is_prefix ? key.starts_with(prefix) : pattern.Matches(key)) {
            bytes += keys.emplace_back(std::move(key)).size();
          }
        }
        if (bytes > kMostKeyBytes) {
          call.FinishWithError(
              "ERR the keys have more than 64 MiB together; use SCAN");
          return false;
        }
        const size_t added = bytes + keys.size() * sizeof(std::string) - before;
        if (call.draft() == nullptr && !call.Hold(added)) {
          call.Defer();
          return false;
        }
        const std::optional<uint64_t> cursor =
            page.cursor.empty() ? 0 : ScanCursorTo(page.cursor);
        if (!page.cursor.empty() && (!search.is_scan || !cursor)) return true;
        FinishWithKeys(call, search.is_scan ? cursor : std::nullopt, keys);
        return false;
      };
  if (search.is_scan || call.draft() != nullptr)
    return Walk(call, call.database(), std::move(options), take);
  if (!call.session().database()->cluster().has_version22())
    return WalkOnce(call, options, take);
  WalkSnapshots(call, options.prefix, take);
}

void ScanInScript(Call& call, const SearchOptions& search, uint64_t cursor,
                  uint64_t count) {
  if (search.pattern.size() > kMaxPatternBytes) {
    return call.FinishWithError(kPatternTooLong);
  }
  Draft& draft = *call.draft();
  // A transaction that contains SCAN does not run on a draft.
  WHALE_CHECK(draft.scans != nullptr);
  const auto is_of_other_type = [&](const std::string& key) {
    return search.type &&
           draft.head(call.database(), key).type_name() != search.type;
  };
  ScanPager::Page page = draft.scans->keys.Next(
      {.subject = {call.database(), search.type.value_or(""),
                   std::string(search.pattern)},
       .cursor = cursor,
       .count = count},
      [&] {
        const Glob pattern(search.pattern);
        std::vector<std::string> keys = draft.List(PrefixOf(search.pattern));
        std::erase_if(keys, [&](const std::string& key) {
          return !pattern.Matches(key) || is_of_other_type(key);
        });
        return keys;
      });
  std::erase_if(page.names, [&](const std::string& key) {
    return draft.HasDeleted(key) || is_of_other_type(key);
  });
  FinishWithKeys(call, page.cursor, page.names);
}

// SCAN CURSOR [MATCH PATTERN] [COUNT N] [TYPE TYPE]
void RunScan(Call& call) {
  const std::optional<int64_t> cursor = ParseInteger(call[1]);
  if (!cursor || *cursor < 0) return call.FinishWithError("ERR invalid cursor");
  const auto number = static_cast<uint64_t>(*cursor);
  const uint64_t tag = number / kCursorTagUnit;
  if (tag != 0 && tag != CursorTag(call)) {
    return call.FinishWithError(
        "ERR invalid cursor: it is not of this cluster; start again at 0");
  }
  std::optional<uint64_t> max_keys;
  SearchOptions search{.is_scan = true};
  for (size_t i = 2; i < call.size(); i += 2) {
    if (i + 1 == call.size()) return call.FinishWithSyntaxError();
    if (call.Is(i, "match")) {
      search.pattern = call[i + 1];
    } else if (call.Is(i, "count")) {
      const std::optional<int64_t> count = ParseInteger(call[i + 1]);
      if (!count) return call.FinishWithError(kNotAnInteger);
      if (*count < 1) return call.FinishWithSyntaxError();
      max_keys = static_cast<uint64_t>(*count);
    } else if (call.Is(i, "type")) {
      search.type = absl::AsciiStrToLower(std::string(call[i + 1]));
    } else {
      return call.FinishWithSyntaxError();
    }
  }
  if (call.draft() != nullptr) {
    return ScanInScript(call, search, number, max_keys.value_or(0));
  }
  // A script's pages have another order, so only a new start misses no key.
  const uint64_t place = IsPageCursor(number) ? 0 : number % kCursorTagUnit;
  StartSearch(
      call, {.cursor = ListCursorAt(place), .most_keys = max_keys.value_or(10)},
      search);
}

void RunKeys(Call& call) { StartSearch(call, {}, {.pattern = call[1]}); }

// ---------------------------------------------------------- DBSIZE, RANDOMKEY

void RunDbSize(Call& call) {
  WalkOnce(call, {.mode = ListMode::kCount},
           [&call, count = uint64_t{0}](const ListResult& page) mutable {
             // A draft lists its keys, and does not count them.
             count += page.count ? page.count->keys : page.keys.size();
             if (!page.cursor.empty()) return true;
             call.reply().Integer(static_cast<int64_t>(count));
             call.Finish();
             return false;
           });
}

// Begins anywhere in the shard, and takes any of the next keys.
void ChooseKeyFrom(Call& call, uint64_t shard) {
  const uint64_t place = call.random().Below(kScanCursorsPerShard);
  Walk(call, call.database(),
       {.cursor = ListCursorAt(shard * kScanCursorsPerShard + place),
        .most_keys = kRandomPageKeys},
       [&call, chosen = std::string(), seen = uint64_t{0}, pages = 0,
        has_wrapped = false](ListResult& page) mutable {
         for (ListedKey& listed : page.keys) {
           if (call.random().Below(++seen) == 0) chosen = std::move(listed.key);
         }
         // After the last key comes the first one, but only once.
         if (page.cursor.empty() ? !std::exchange(has_wrapped, true)
                                 : ++pages < kRandomPages || seen == 0) {
           return true;
         }
         seen == 0 ? call.reply().Null() : call.reply().Bulk(chosen);
         call.Finish();
         return false;
       });
}

// A shard's chance is its share of the keys. Only database 0 has cheap counts,
// so in other databases all shards have the same chance.
void RunRandomKey(Call& call) {
  if (call.draft() != nullptr) return ChooseKeyFrom(call, 0);
  Walk(call, 0, {.mode = ListMode::kEstimate},
       [&call, shard = uint64_t{0}, chosen = uint64_t{0},
        sum = uint64_t{0}](const ListResult& page) mutable {
         const uint64_t weight = call.database() == 0 ? page.count->keys : 1;
         sum += weight;
         if (weight > 0 && call.random().Below(sum) < weight) chosen = shard;
         shard = ShardAt(page.cursor);
         if (!page.cursor.empty()) return true;
         ChooseKeyFrom(call, chosen);
         return false;
       });
}

// --------------------------------------------------------- FLUSHDB, FLUSHALL

// Deletes the keys of a page at the same time, then those of the next one.
class Flush final : public Fanout {
 public:
  // `of_all`: every database, and not only the call's.
  Flush(Call* call, bool of_all)
      : Fanout(call),
        store_(
            call->session().database()->store(of_all ? 0 : call->database())),
        has_more_databases_(of_all) {}

  void Next() {
    options_.cursor = page_.cursor;
    store_.ListKeys(options_, [this, self = shared_from_this()](
                                  absl::StatusOr<KeyPage> page) {
      if (!page.ok()) return FinishWithFailure(AsReadFailure(page.status()));
      call_.OnProgress();
      page_ = *std::move(page);
      DeletePage();
    });
  }

 private:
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
  KeyPage page_;
};

void RunFlush(Call& call) {
  if (call.size() > 2 ||
      (call.size() == 2 && !call.Is(1, "sync") && !call.Is(1, "async"))) {
    return call.FinishWithSyntaxError();
  }
  if (!call.session().facts().may_flush) {
    return call.FinishWithError(
        "NOPERM this deletes all keys of the cluster; start the gateway with "
        "--allow-flush to permit it");
  }
  std::make_shared<Flush>(&call, call.command().name == "flushall")->Next();
}

constexpr uint32_t kReadsAll = kReads | kAllKeys;

constexpr Command kListing[] = {
    {"scan", -2, kReadsAll, kNoKeys, "generic", "Lists keys, some at a time",
     &RunScan},
    {"keys", 2, kReadsAll, kNoKeys, "generic", "Lists all keys of a pattern",
     &RunKeys},
    {"dbsize", 1, kReadsAll, kNoKeys, "server", "Counts the keys", &RunDbSize},
    {"randomkey", 1, kReadsAll, kNoKeys, "generic", "Returns any key",
     &RunRandomKey},
    {"flushdb", -1, kWrites | kAllKeys, kNoKeys, "server",
     "Deletes all keys of the database", &RunFlush},
    {"flushall", -1, kWrites | kAllKeys, kNoKeys, "server", "Deletes all keys",
     &RunFlush},
};

}  // namespace

std::span<const Command> ListingCommands() { return kListing; }

}  // namespace whale::gateway
