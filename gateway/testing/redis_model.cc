#include "gateway/testing/redis_model.h"

#include <algorithm>
#include <cstdlib>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/check.h"
#include "gateway/protocol/numbers.h"
#include "gateway/testing/collections_model.h"

namespace whale::gateway {
namespace {

std::string IntegerReply(int64_t value) { return absl::StrCat(":", value); }

std::string ArrayReply(const std::vector<std::string>& elements) {
  return absl::StrCat("[", absl::StrJoin(elements, ","), "]");
}

// Each group of commands returns nullopt for the commands of other groups.
class ModelCommand {
 public:
  using Result = std::optional<std::string>;

  ModelCommand(const Words& words, int64_t now_ms, ModelKeys* keys)
      : words_(words),
        name_(words[0]),
        key_(words[std::min<size_t>(words.size() - 1,
                                    name_.starts_with("eval") ? 3 : 1)]),
        now_ms_(now_ms),
        keys_(*keys) {}

  ModelReply Run() {
    if (name_ == "randomkey" && !keys_.empty()) return {.any_of = AllKeys("")};
    if (NeedsString() && exists() && keys_[key_].type != "string") {
      return {
          {name_ == "delex" && Option("ifne") != 0 ? "-ERR" : "-WRONGTYPE"}};
    }
    if (const Result reply = RunOnModelCollections(words_, &keys_)) {
      return {{*reply}};
    }
    for (const auto group :
         {&ModelCommand::Sets, &ModelCommand::Parts, &ModelCommand::Counters,
          &ModelCommand::SetTimes, &ModelCommand::GetTimes,
          &ModelCommand::SeveralKeys, &ModelCommand::Copies,
          &ModelCommand::Scripts, &ModelCommand::Others}) {
      if (const Result reply = (this->*group)()) return {{*reply}, slack_};
    }
    WHALE_CHECK(false);
    return {};
  }

 private:
  bool Is(std::initializer_list<std::string_view> names) const {
    return std::ranges::count(names, name_) > 0;
  }
  // The position of an option; 0 if it is not given.
  size_t Option(std::string_view option) const {
    const auto found = std::find(words_.begin() + 1, words_.end(), option);
    return found == words_.end() ? 0 : found - words_.begin();
  }
  bool NeedsString() const {
    if (Is({"set", "delex"}))
      return Option("get") + Option("ifeq") + Option("ifne") != 0;
    if (Is({"evalsha"}) && words_[1] == "swap") return false;
    // It looks at the TTL first.
    if (Is({"evalsha"}) && words_[1] == "extend") return expires_ms() != 0;
    return name_.starts_with("eval") || name_.starts_with("get") ||
           name_.starts_with("incr") || name_.starts_with("decr") ||
           Is({"strlen", "append", "substr", "setrange", "setbit", "delifeq"});
  }
  int64_t Number(size_t i) const { return std::stoll(words_[i]); }
  bool exists() const { return keys_.contains(key_); }
  std::string text() const { return exists() ? keys_[key_].text : ""; }
  int64_t expires_ms() const { return exists() ? keys_[key_].expires_ms : 0; }
  std::string ValueOf(const std::string& key) const {
    return keys_.contains(key) && keys_[key].type == "string"
               ? "$" + keys_[key].text
               : "nil";
  }
  std::vector<std::string> AllKeys(std::string_view prefix) const {
    std::vector<std::string> found;
    for (const auto& [key, value] : keys_) {
      if (key.starts_with(prefix)) found.push_back("$" + key);
    }
    return found;
  }

  // `unit`: ex, px, exat or pxat.
  int64_t MomentOf(std::string_view unit, size_t i) const {
    return Number(i) * (unit.starts_with('e') ? 1000 : 1) +
           (unit.ends_with("at") ? 0 : now_ms_);
  }
  void Expire(std::string_view unit, size_t i) {
    keys_[key_].expires_ms = MomentOf(unit, i);
    keys_[key_].slack_ms = unit.ends_with("at") ? 0 : kModelSlackMs;
    if (MomentOf(unit, i) <= now_ms_) keys_.erase(key_);
  }
  void ExpireByOption() {
    for (const char* unit : {"ex", "px", "exat", "pxat"}) {
      if (Option(unit) != 0) Expire(unit, Option(unit) + 1);
    }
  }

  std::string Set() {
    const std::string old = ValueOf(key_);
    const bool is_met =
        (Option("nx") == 0 || !exists()) && (Option("xx") == 0 || exists()) &&
        (Option("ifeq") == 0 || old == "$" + words_[Option("ifeq") + 1]) &&
        (Option("ifne") == 0 || old != "$" + words_[Option("ifne") + 1]);
    if (is_met) {
      if (Option("keepttl") == 0) keys_.erase(key_);
      keys_[key_].text = words_[2];
      keys_[key_].type = "string";
      ExpireByOption();
    }
    if (Option("get") != 0) return old;
    return is_met ? "+OK" : "nil";
  }

  Result Sets() {
    const std::string old = ValueOf(key_);
    if (name_ == "get") return old;
    if (name_ == "set") return Set();
    if (name_ == "setnx") {
      return IntegerReply(keys_.insert({key_, {words_[2]}}).second);
    }
    if (Is({"setex", "psetex"})) {
      keys_[key_] = {words_[3]};
      Expire(name_ == "setex" ? "ex" : "px", 2);
      return "+OK";
    }
    if (Is({"delex", "delifeq"})) {
      const bool is_equal = old == "$" + words_.back();
      if (words_.size() > 2 && is_equal == (Option("ifne") != 0)) return ":0";
      return IntegerReply(keys_.erase(key_) > 0);
    }
    if (!Is({"getset", "getdel"})) return std::nullopt;
    keys_.erase(key_);
    if (name_ == "getset") keys_[key_] = {words_[2]};
    return old;
  }

  std::string Bit() {
    const int64_t bit = Number(2);
    std::string value = text();
    value.resize(std::max<size_t>(value.size(), bit / 8 + 1));
    const int mask = 0x80 >> bit % 8;
    const bool was_set = (value[bit / 8] & mask) != 0;
    if (name_ == "setbit") {
      if (was_set != (words_[3] == "1")) {
        value[bit / 8] = static_cast<char>(value[bit / 8] ^ mask);
      }
      keys_[key_].text = value;
    }
    return IntegerReply(was_set);
  }

  Result Parts() {
    if (Is({"getbit", "setbit"})) return Bit();
    std::string value = text();
    if (Is({"getrange", "substr"})) {  // from a position to the end
      return "$" + value.erase(0, Number(2));
    }
    if (name_ == "append") {
      keys_[key_].text = value + words_[2];
    } else if (name_ == "setrange" && !words_[3].empty()) {
      value.resize(std::max<size_t>(value.size(), Number(2)));
      keys_[key_].text = value.replace(Number(2), words_[3].size(), words_[3]);
    } else if (!Is({"strlen", "setrange"})) {
      return std::nullopt;
    }
    return IntegerReply(static_cast<int64_t>(text().size()));
  }

  std::string Add(int64_t by) {
    const auto old = exists() ? ParseInteger(text()) : 0;
    int64_t sum = 0;
    if (!old || __builtin_add_overflow(*old, by, &sum)) return "-ERR";
    keys_[key_].text = std::to_string(sum);
    return IntegerReply(sum);
  }

  Result Counters() {
    if (Is({"incr", "incrby", "decr", "decrby"})) {
      const int64_t by = words_.size() > 2 ? Number(2) : 1;
      return Add(name_.starts_with("incr") ? by : -by);
    }
    if (name_ != "incrbyfloat") return std::nullopt;
    const auto old = exists() ? ParseFloat(text()) : 0;
    if (!old) return "-ERR";
    keys_[key_].text = FormatFloat(*old + std::stold(words_[2]));
    return ValueOf(key_);
  }

  Result SetTimes() {
    const std::string old = ValueOf(key_);
    const bool stays = expires_ms() == 0;
    if (Is({"persist", "getex"})) {
      if (exists() && (name_ == "persist" || Option("persist") != 0)) {
        keys_[key_].expires_ms = keys_[key_].slack_ms = 0;
      }
      if (exists()) ExpireByOption();
      return name_ == "getex" ? old : IntegerReply(!stays);
    }
    if (!Is({"expire", "pexpire", "expireat", "pexpireat"}))
      return std::nullopt;
    const std::string unit = absl::StrCat(name_.starts_with('p') ? "px" : "ex",
                                          name_.ends_with("at") ? "at" : "");
    const int64_t before_ms = stays ? INT64_MAX : expires_ms();
    if (!exists() || (Option("nx") != 0 && !stays) ||
        (Option("xx") != 0 && stays) ||
        (Option("gt") != 0 && MomentOf(unit, 2) <= before_ms) ||
        (Option("lt") != 0 && MomentOf(unit, 2) >= before_ms)) {
      return ":0";
    }
    Expire(unit, 2);
    return ":1";
  }

  Result GetTimes() {
    if (!Is({"ttl", "pttl", "expiretime", "pexpiretime"})) return std::nullopt;
    if (expires_ms() == 0) return exists() ? ":-1" : ":-2";
    const int64_t unit_ms = name_.starts_with('p') ? 1 : 1000;
    const bool is_ttl = name_.ends_with("ttl");
    slack_ = (is_ttl ? kModelSlackMs : keys_[key_].slack_ms) / unit_ms;
    return IntegerReply((expires_ms() - (is_ttl ? now_ms_ : 0) + unit_ms / 2) /
                        unit_ms);
  }

  // A SET of each pair, with the options that follow the condition.
  std::string SetAll() {
    const size_t end = 2 + 2 * Number(1);
    for (size_t i = 2; i < end; i += 2) {
      if (Option(keys_.contains(words_[i]) ? "nx" : "xx") != 0) return ":0";
    }
    const size_t rest = end + (Option("nx") + Option("xx") != 0 ? 1 : 0);
    for (size_t i = 2; i < end; i += 2) {
      Words set = {"set", words_[i], words_[i + 1]};
      for (size_t at = rest; at < words_.size(); ++at)
        set.push_back(words_[at]);
      ModelCommand(set, now_ms_, &keys_).Set();
    }
    return ":1";
  }

  Result SeveralKeys() {
    if (name_ == "msetex") return SetAll();
    int64_t present = 0;
    if (Is({"mset", "msetnx"})) {
      for (size_t i = 1; i < words_.size(); i += 2) {
        if (name_ == "msetnx" && keys_.contains(words_[i])) return ":0";
      }
      for (size_t i = 1; i < words_.size(); i += 2) {
        keys_[words_[i]] = {words_[i + 1]};
      }
      return name_ == "mset" ? "+OK" : ":1";
    }
    if (!Is({"mget", "exists", "touch", "del", "unlink"})) return std::nullopt;
    std::vector<std::string> values;
    for (size_t i = 1; i < words_.size(); ++i) {
      values.push_back(ValueOf(words_[i]));
      if (keys_.contains(words_[i])) ++present;
      if (Is({"del", "unlink"})) keys_.erase(words_[i]);
    }
    return name_ == "mget" ? ArrayReply(values) : IntegerReply(present);
  }

  Result Copies() {
    if (!Is({"copy", "rename", "renamenx"})) return std::nullopt;
    const std::string& target = words_[2];
    if (name_ == "copy" ? key_ == target : !exists()) return "-ERR";
    const bool replaces = name_ == "rename" || Option("replace") != 0;
    if (!exists() || (!replaces && keys_.contains(target))) return ":0";
    const ModelValue value = keys_[key_];
    if (name_ != "copy") keys_.erase(key_);
    keys_[target] = value;
    return name_ == "rename" ? "+OK" : ":1";
  }

  Result Scripts() {
    if (Is({"eval_ro", "evalsha_ro"})) return ValueOf(key_);
    if (!Is({"eval", "evalsha"})) return std::nullopt;
    const std::string& script = words_[1];
    if (script == "swap") {
      const std::string a = ValueOf(words_[3]);
      const std::string b = ValueOf(words_[4]);
      if (a == "nil" || b == "nil") return ":0";
      keys_[words_[3]] = {b.substr(1)};
      keys_[words_[4]] = {a.substr(1)};
      return ":1";
    }
    if (script == "add" && !exists()) return "nil";
    if (script == "add" || script == "count") {
      return Add(script == "add" ? Number(4) : 1) == "-ERR" ? "-ERR"
                                                            : ValueOf(key_);
    }
    if (ValueOf(key_) != "$" + words_[4]) return ":0";
    if (script == "extend") {
      if (expires_ms() == 0) return ":0";
      keys_[key_] = {text(), expires_ms() + Number(5), kModelSlackMs};
    } else if (script == "renew") {
      Expire("px", 5);
    } else {
      keys_.erase(key_);
    }
    return ":1";
  }

  std::string Keyspace() const {
    const auto expiring = std::ranges::count_if(
        keys_, [](const auto& entry) { return entry.second.expires_ms != 0; });
    if (keys_.empty()) return "";
    return absl::StrCat("db0:keys=", keys_.size(), ",expires=", expiring,
                        ",avg_ttl=0\r\n");
  }

  Result Others() {
    if (name_ == "type") return exists() ? "+" + keys_[key_].type : "+none";
    if (name_ == "memory") {
      const std::string& key = words_[2];
      if (!keys_.contains(key)) return "nil";
      return absl::StrCat(":", 64 + key.size() + keys_[key].text.size() +
                                   (keys_[key].type == "string" ? 0 : 2));
    }
    if (name_ == "keys") {  // a prefix and a star
      return ArrayReply(AllKeys(words_[1].substr(0, words_[1].size() - 1)));
    }
    if (name_ == "scan") return ArrayReply({"$0", ArrayReply(AllKeys(""))});
    if (name_ == "dbsize") return absl::StrCat(":", keys_.size());
    if (name_ == "info") return "$# Keyspace\r\n" + Keyspace();
    if (name_ == "randomkey") return "nil";
    if (name_ == "wait") return ":" + words_[1];
    if (Is({"flushdb", "flushall"})) keys_.clear();
    if (Is({"flushdb", "flushall", "function"})) return "+OK";
    if (name_ == "script") return "[:1]";
    return std::nullopt;
  }

  const Words& words_;
  const std::string& name_;
  const std::string& key_;
  const int64_t now_ms_;
  ModelKeys& keys_;
  int64_t slack_ = 0;
};

}  // namespace

bool ModelReply::Matches(const std::string& reply) const {
  if (any_of.empty()) {
    const std::vector<std::string> parts = absl::StrSplit(reply, kNextElement);
    return parts[0].empty() &&
           std::equal(elements.begin(), elements.end(), parts.begin() + 1,
                      parts.end(),
                      [](const ModelReply& element, const std::string& part) {
                        return element.Matches(part);
                      });
  }
  if (slack == 0) return std::ranges::count(any_of, reply) > 0;
  return reply.starts_with(':') &&
         std::abs(std::stoll(reply.substr(1)) -
                  std::stoll(any_of[0].substr(1))) <= slack;
}

std::vector<Words> CommandsOfExec(const Words& exec) {
  std::vector<Words> commands;
  for (size_t i = 1; i < exec.size(); ++i) {
    if (exec[i] == kNextCommand) {
      commands.emplace_back();
    } else {
      commands.back().push_back(exec[i]);
    }
  }
  return commands;
}

std::string ModelKey(int database, const std::string& key) {
  return database == 0 ? key : "1/" + key;
}

ModelReply RunOnModel(const Words& words, int database, int64_t now_ms,
                      ModelKeys* keys) {
  ModelReply reply;
  if (words[0] == "exec") {
    for (const Words& command : CommandsOfExec(words)) {
      reply.elements.push_back(RunOnModel(command, database, now_ms, keys));
    }
    return reply;
  }
  if (words[0] == "flushall") keys->clear();
  if (words[0] == "info") database = 0;
  const std::string prefix = ModelKey(1, "");
  ModelKeys own;
  std::erase_if(*keys, [&](const auto& entry) {
    if (entry.first.starts_with(prefix) != (database == 1)) return false;
    own[entry.first.substr(database == 1 ? prefix.size() : 0)] = entry.second;
    return true;
  });
  reply = ModelCommand(words, now_ms, &own).Run();
  for (const auto& [key, value] : own) (*keys)[ModelKey(database, key)] = value;
  return reply;
}

}  // namespace whale::gateway
