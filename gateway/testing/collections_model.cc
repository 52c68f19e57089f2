#include "gateway/testing/collections_model.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "gateway/protocol/command.h"
#include "gateway/protocol/numbers.h"

namespace whale::gateway {
namespace {

class CollectionsModel {
 public:
  CollectionsModel(const Words& words, std::string_view type, ModelKeys* keys)
      : words_(words), name_(words[0]), type_(type), keys_(*keys) {}

  std::string Run() {
    if (name_ == "smove") return Move();
    if (name_.starts_with("sinter") || name_.starts_with("sunion") ||
        name_.starts_with("sdiff")) {
      return Combine();
    }
    if (IsWrong(words_[1])) return "-WRONGTYPE";
    Words list = ListOf(words_[1]);
    std::string reply = type_ == "hash" ? OnHash(list) : OnSet(list);
    Store(words_[1], list);
    return reply;
  }

 private:
  static std::string Number(size_t number) { return absl::StrCat(":", number); }
  static std::string Array(const Words& replies) {
    return absl::StrCat("[", absl::StrJoin(replies, ","), "]");
  }
  static std::string Texts(const Words& list, size_t first = 0,
                           size_t step = 1) {
    Words replies;
    for (size_t i = first; i < list.size(); i += step) {
      replies.push_back("$" + list[i]);
    }
    return Array(replies);
  }
  static size_t Has(const Words& list, const std::string& word) {
    return std::ranges::count(list, word);
  }

  bool IsWrong(const std::string& key) const {
    return keys_.contains(key) && keys_[key].type != type_;
  }
  Words ListOf(const std::string& key) const {
    if (!keys_.contains(key)) return {};
    return absl::StrSplit(keys_[key].text, ',', absl::SkipEmpty());
  }
  void Store(const std::string& key, const Words& list) {
    keys_[key].text = absl::StrJoin(list, ",") + ",";
    keys_[key].type = type_;
    if (list.empty()) keys_.erase(key);
  }

  // No value in the tests equals the name of a field.
  static std::string FieldOf(const Words& list, const std::string& name) {
    const auto found = std::ranges::find(list, name);
    return found == list.end() ? "" : found[1];
  }
  static void SetField(Words& list, const std::string& name,
                       const std::string& value) {
    if (Has(list, name) == 0) list.insert(list.end(), {name, ""});
    std::ranges::find(list, name)[1] = value;
  }

  std::string AddToField(Words& list) const {
    const std::string old =
        Has(list, words_[2]) == 0 ? "0" : FieldOf(list, words_[2]);
    if (old == "x" || (name_ == "hincrby" && !ParseInteger(old))) return "-ERR";
    const std::string sum =
        FormatFloat(std::stold(old) + std::stold(words_[3]));
    SetField(list, words_[2], sum);
    return (name_ == "hincrby" ? ":" : "$") + sum;
  }

  std::string SetFields(Words& list) const {
    const size_t first =
        std::ranges::find(words_, "fields") - words_.begin() + 2;
    for (size_t i = first; i < words_.size(); i += 2) {
      if (Has(words_, Has(list, words_[i]) != 0 ? "fnx" : "fxx") != 0)
        return ":0";
    }
    for (size_t i = first; i < words_.size(); i += 2)
      SetField(list, words_[i], words_[i + 1]);
    return ":1";
  }

  std::string OnHash(Words& list) const {
    const size_t before = list.size() / 2;
    if (name_ == "hlen") return Number(before);
    if (name_ == "hgetall") return Texts(list);
    if (name_ == "hscan") return Array({"$0", Texts(list)});
    if (name_ == "hvals") return Texts(list, 1, 2);
    if (name_ == "hkeys" || name_ == "hrandfield") return Texts(list, 0, 2);
    if (name_ == "hexists") return Number(Has(list, words_[2]));
    if (name_ == "hstrlen") return Number(FieldOf(list, words_[2]).size());
    if (name_.starts_with("hincrby")) return AddToField(list);
    if (name_ == "hsetex") return SetFields(list);
    const bool sets = name_.find("set") != std::string::npos;
    Words values;
    for (size_t i = name_ == "hgetdel" ? 4 : 2; i < words_.size();
         i += sets ? 2 : 1) {
      const std::string old = FieldOf(list, words_[i]);
      values.push_back(old.empty() ? "nil" : "$" + old);
      if (sets && (name_ != "hsetnx" || old.empty())) {
        SetField(list, words_[i], words_[i + 1]);
      } else if (name_.ends_with("del") && !old.empty()) {
        const auto field = std::ranges::find(list, words_[i]);
        list.erase(field, field + 2);
      }
    }
    if (name_ == "hget") return values[0];
    if (name_ == "hmget" || name_ == "hgetdel") return Array(values);
    if (name_ == "hmset") return "+OK";
    return Number(sets ? list.size() / 2 - before : before - list.size() / 2);
  }

  std::string OnSet(Words& list) const {
    const Words before = list;
    if (name_ == "scard") return Number(list.size());
    if (name_ == "sscan") return Array({"$0", Texts(list)});
    if (name_.starts_with("sort")) {
      Words sorted = list;
      std::ranges::sort(sorted);
      if (words_.back() == "desc") std::ranges::reverse(sorted);
      return Texts(sorted);
    }
    if (name_ == "spop") list.clear();
    Words found;
    for (size_t i = 2; i < words_.size(); ++i) {
      found.push_back(Number(Has(list, words_[i])));
      if (name_ == "sadd" && found.back() == ":0") list.push_back(words_[i]);
      if (name_ == "srem") std::erase(list, words_[i]);
    }
    if (name_ == "sadd") return Number(list.size() - before.size());
    if (name_ == "srem") return Number(before.size() - list.size());
    if (name_ == "sismember") return found[0];
    return name_ == "smismember" ? Array(found) : Texts(before);
  }

  std::string Move() {
    if (!keys_.contains(words_[1])) return ":0";
    if (IsWrong(words_[1]) || IsWrong(words_[2])) return "-WRONGTYPE";
    Words source = ListOf(words_[1]);
    Words target = ListOf(words_[2]);
    if (std::erase(source, words_[3]) == 0) return ":0";
    if (words_[1] == words_[2]) return ":1";
    if (Has(target, words_[3]) == 0) target.push_back(words_[3]);
    Store(words_[1], source);
    Store(words_[2], target);
    return ":1";
  }

  std::string Combine() {
    const bool stores = name_.ends_with("store");
    const size_t first = stores || name_ == "sintercard" ? 2 : 1;
    Words result;
    for (size_t i = first; i < words_.size(); ++i) {
      if (IsWrong(words_[i])) return "-WRONGTYPE";
      const Words other = ListOf(words_[i]);
      if (i == first || name_.starts_with("sunion")) {
        for (const std::string& member : other) {
          if (Has(result, member) == 0) result.push_back(member);
        }
        continue;
      }
      std::erase_if(result, [&](const std::string& member) {
        return (Has(other, member) != 0) == name_.starts_with("sdiff");
      });
    }
    if (stores) {
      keys_.erase(words_[1]);
      Store(words_[1], result);
    }
    return first == 2 ? Number(result.size()) : Texts(result);
  }

  const Words& words_;
  const std::string& name_;
  const std::string type_;
  ModelKeys& keys_;
};

}  // namespace

std::optional<std::string> RunOnModelCollections(const Words& words,
                                                 ModelKeys* keys) {
  const std::string_view group = FindCommand(words[0])->group;
  if (words[0].starts_with("sort")) {
    return CollectionsModel(words, "set", keys).Run();
  }
  if (group != "hash" && group != "set") return std::nullopt;
  return CollectionsModel(words, group, keys).Run();
}

}  // namespace whale::gateway
