#include "gateway/commands/collections.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "gateway/lua/script_scans.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/glob.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

// Redis returns a set of up to so many integers in their order.
constexpr size_t kMaxSortedIntegers = 512;
// A negative count repeats elements, so the value does not bound the reply.
constexpr size_t kMaxSampleBytes = 64 << 20;
constexpr size_t kMinBulkBytes = 6;

std::vector<Collection::Element> InReplyOrder(const Collection& collection) {
  std::vector<Collection::Element> elements(collection.elements().begin(),
                                            collection.elements().end());
  const auto number = [](const Collection::Element& element) {
    return ParseInteger(element.name);
  };
  if (collection.type() == CollectionType::kSet &&
      elements.size() <= kMaxSortedIntegers &&
      std::ranges::all_of(elements, [&](const auto& element) {
        return number(element).has_value();
      })) {
    std::sort(
        elements.begin(), elements.end(),
        [&](const auto& a, const auto& b) { return number(a) < number(b); });
  }
  return elements;
}

struct ElementScan {
  std::string_view pattern = "*";
  uint64_t count = 0;  // 0: no COUNT
  bool has_values = false;
};

// Returns nullopt, with the error as the reply, if an option is wrong.
std::optional<ElementScan> ElementScanOf(Call& call) {
  const bool is_hash = call.command().name == "hscan";
  ElementScan scan{.has_values = is_hash};
  std::string_view error;
  for (size_t i = 3; i < call.size() && error.empty(); i += 2) {
    const bool has_next = i + 1 < call.size();
    if (is_hash && call.Is(i, "novalues")) {
      scan.has_values = false;
      --i;  // it has no argument
    } else if (has_next && call.Is(i, "match")) {
      scan.pattern = call[i + 1];
    } else if (has_next && call.Is(i, "count") && !ParseInteger(call[i + 1])) {
      error = kNotAnInteger;
    } else if (!has_next || !call.Is(i, "count") ||
               ParseInteger(call[i + 1]) < 1) {
      error = "ERR syntax error";
    } else {
      scan.count = ParseInteger(call[i + 1]).value_or(0);
    }
  }
  if (scan.pattern.size() > kMaxPatternBytes) error = kPatternTooLong;
  if (error.empty()) return scan;
  call.reply().Error(error);
  return std::nullopt;
}

std::vector<Collection::Element> ElementsMatching(const Collection& collection,
                                                  std::string_view pattern) {
  const Glob glob(pattern);
  std::vector<Collection::Element> found = InReplyOrder(collection);
  std::erase_if(found,
                [&](const auto& each) { return !glob.Matches(each.name); });
  return found;
}

// Returns the next cursor.
uint64_t FindPageForScript(Call& call, const Collection& collection,
                           const ElementScan& scan,
                           std::vector<Collection::Element>* found) {
  const ScanPager::Page page = call.draft()->scans->elements.Next(
      {.subject = {call.database(), std::string(call[1]),
                   std::string(scan.pattern)},
       .cursor = static_cast<uint64_t>(ParseInteger(call[2]).value_or(0)),
       .count = scan.count,
       .values_per_name = scan.has_values ? 2u : 1u},
      [&] {
        std::vector<std::string> names;
        for (const auto& element : ElementsMatching(collection, scan.pattern)) {
          names.emplace_back(element.name);
        }
        return names;
      });
  for (const std::string& name : page.names) {
    if (const auto* element = collection.Find(name)) found->push_back(*element);
  }
  return page.cursor;
}

void ReplySampled(const Collection::Element& element, bool with_value,
                  Reply* reply) {
  if (with_value && reply->protocol_version() >= 3) reply->Array(2);
  reply->Bulk(element.name);
  if (with_value) reply->Bulk(element.value);
}

}  // namespace

const Collection* OpenCollection(const Entry& entry, CollectionType type,
                                 Reply* reply) {
  // A search changes even an empty one.
  thread_local const Collection no_hash(CollectionType::kHash);
  thread_local const Collection no_set(CollectionType::kSet);
  if (!entry.exists()) return type == CollectionType::kSet ? &no_set : &no_hash;
  if (entry.type_name() != TypeNameOf(type)) {
    reply->Error(kWrongType);
    return nullptr;
  }
  const Collection* const collection = entry.collection();
  if (collection == nullptr) {
    reply->Error(
        "ERR the key's typed value is not a valid hash or set; another "
        "program has written it, and DEL removes it");
  }
  return collection;
}

std::optional<size_t> PutElements(Call& call, Entry& entry, CollectionType type,
                                  std::vector<Collection::Element> elements) {
  const auto added = entry.PutElements(type, std::move(elements));
  if (!added) call.reply().Error(kCollectionTooLong);
  return added;
}

void ReplySize(Call& call, const Collection& collection) {
  call.reply().Integer(static_cast<int64_t>(collection.size()));
}

void ReplyWhetherFound(Call& call, const Collection& collection) {
  call.reply().Integer(collection.Find(call[2]) != nullptr ? 1 : 0);
}

Entry* UpdateCollection(Call& call, CollectionType type) {
  Entry* const entry = call.Update();
  return OpenCollection(*entry, type, &call.reply()) != nullptr ? entry
                                                                : nullptr;
}

void RemoveNamed(Call& call, CollectionType type) {
  Entry* const entry = UpdateCollection(call, type);
  if (entry == nullptr) return;
  const size_t removed = entry->RemoveElements(call.arguments().subspan(2));
  call.reply().Integer(static_cast<int64_t>(removed));
}

void ReplyMembers(const Collection& set, Reply* reply) {
  reply->Set(set.size());
  for (const Collection::Element& member : InReplyOrder(set)) {
    reply->Bulk(member.name);
  }
}

bool HasScanCursor(Call& call) {
  if (ParseInteger(call[2])) return true;
  call.FinishWithError("ERR invalid cursor");
  return false;
}

void ReplyScanned(Call& call, const Collection& collection) {
  const std::optional<ElementScan> scan =
      collection.empty() ? ElementScan() : ElementScanOf(call);
  if (!scan) return;
  std::vector<Collection::Element> found;
  uint64_t cursor = 0;
  if (call.draft() != nullptr && call.draft()->scans != nullptr &&
      !collection.empty()) {
    cursor = FindPageForScript(call, collection, *scan, &found);
  } else {
    found = ElementsMatching(collection, scan->pattern);
  }
  Reply& reply = call.reply();
  reply.Array(2);
  reply.Bulk(std::to_string(cursor));
  reply.Array(found.size() * (scan->has_values ? 2 : 1));
  for (const Collection::Element& element : found) {
    reply.Bulk(element.name);
    if (scan->has_values) reply.Bulk(element.value);
  }
}

std::vector<Collection::Element> SampleOf(const Collection& collection,
                                          uint64_t count, Prng& random) {
  if (count >= collection.size()) return InReplyOrder(collection);
  std::vector<Collection::Element> sample;
  absl::flat_hash_set<const Collection::Element*> chosen;
  while (sample.size() < count) {
    const Collection::Element& element = collection.Any(random);
    if (chosen.insert(&element).second) sample.push_back(element);
  }
  return sample;
}

bool HasSampleArguments(Call& call, bool may_have_values) {
  if (call.size() == 2) return true;
  const bool with_values =
      may_have_values && call.size() == 4 && call.Is(3, "withvalues");
  const std::optional<int64_t> count = ParseInteger(call[2]);
  const int64_t max_count =
      std::numeric_limits<int64_t>::max() / (with_values ? 2 : 1);
  if (call.size() > 3 && !with_values) {
    call.FinishWithSyntaxError();
  } else if (!count) {
    call.FinishWithError(kNotAnInteger);
  } else if (*count < -max_count || *count > max_count) {
    call.FinishWithError("ERR value is out of range");
  } else {
    return true;
  }
  return false;
}

void ReplySample(Call& call, const Collection& collection) {
  Reply& reply = call.reply();
  const auto any = [&] { return collection.Any(call.random()); };
  if (call.size() == 2) {
    return collection.empty() ? reply.Null() : reply.Bulk(any().name);
  }
  const int64_t count = ParseInteger(call[2]).value_or(0);
  const bool with_values = call.size() == 4;
  const size_t width = with_values && reply.protocol_version() < 3 ? 2 : 1;
  if (count >= 0 || collection.empty()) {
    const auto sample =
        SampleOf(collection, static_cast<uint64_t>(count), call.random());
    reply.Array(sample.size() * width);
    for (const auto& element : sample) {
      ReplySampled(element, with_values, &reply);
    }
    return;
  }
  auto left = static_cast<size_t>(-count);
  reply.Array(left * width);
  for (; left > 0; --left) {
    if (left > kMaxSampleBytes / kMinBulkBytes ||
        reply.text().size() > kMaxSampleBytes) {
      return reply.Error(
          "ERR the reply would have more than 64 MiB; ask for fewer");
    }
    ReplySampled(any(), with_values, &reply);
  }
}

}  // namespace whale::gateway
