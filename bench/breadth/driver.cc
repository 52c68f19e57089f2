// The jobs for Whale's SDKs in C++ and C, and for hiredis. The latter also
// measure the gateway. drivers.py describes the protocol.
#include <hiredis/hiredis.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "bench/monotonic.h"
#include "whale/client.h"
#include "whale/lock.h"
#include "whale/transaction.h"
#include "whale/watch.h"
#include "whale/whale.h"

namespace whale::bench::breadth {
namespace {

using Keys = std::span<const std::string_view>;

constexpr int kTimeoutSeconds = 50;

void Require(bool is_right, std::string_view problem = "a reply is wrong") {
  if (is_right) return;
  std::cerr << problem << "\n";
  std::_Exit(1);
}

void Check(const absl::Status& status) {
  if (!status.ok()) Require(false, status.ToString());
}

template <typename T>
T Checked(absl::StatusOr<T> result) {
  Check(result.status());
  return *std::move(result);
}

class WhaleJobs {
 public:
  WhaleJobs(const std::string& address, const std::string& /*replicas*/)
      : client_(
            Checked(Client::Connect({.coordinators = {address},
                                     .timeout = absl::Seconds(kTimeoutSeconds),
                                     .allow_plaintext = true}))) {}

  static auto Find(const std::string& name) {
    static const std::map<std::string, void (WhaleJobs::*)(Keys)> kJobs = {
        {"put", &WhaleJobs::Put},
        {"get", &WhaleJobs::Get},
        {"head", &WhaleJobs::Head},
        {"delete", &WhaleJobs::Delete},
        {"set_ttl", &WhaleJobs::SetTtl},
        {"increment", &WhaleJobs::Increment},
        {"lock", &WhaleJobs::TakeLock},
        {"get_many", &WhaleJobs::GetMany},
        {"put_many", &WhaleJobs::PutMany},
        {"delete_many", &WhaleJobs::DeleteMany},
        {"transaction", &WhaleJobs::Transact},
        {"watch", &WhaleJobs::Follow},
        {"listing", &WhaleJobs::List},
        {"scan", &WhaleJobs::Scan}};
    return kJobs.at(name);
  }

  void Begin(std::string_view value) { value_ = value; }
  void End() { watch_.reset(); }

 private:
  void Put(Keys keys) { Checked(client_->Put(keys[0], value_)); }
  void Get(Keys keys) {
    Require(Checked(client_->Get(keys[0])).value == value_);
  }
  void Head(Keys keys) {
    Require(Checked(client_->Head(keys[0])).value_bytes == value_.size());
  }
  void Delete(Keys keys) { Checked(client_->Delete(keys[0])); }
  void SetTtl(Keys keys) {
    Checked(client_->SetLifetime(keys[0], absl::Hours(1)));
  }
  void Increment(Keys keys) {
    Require(Checked(client_->Increment(keys[0])).number == 1);
  }

  void TakeLock(Keys keys) {
    Lock lock(client_.get(), std::string(keys[0]));
    Check(lock.Acquire(absl::ZeroDuration()));
    Check(lock.Release());
  }

  void GetMany(Keys keys) {
    for (auto& result : Checked(client_->MultiGet(keys))) {
      Require(Checked(std::move(result)).value == value_);
    }
  }

  void WriteMany(Keys keys, MutationType type, std::string_view value) {
    std::vector<Mutation> mutations;
    for (const std::string_view key : keys) {
      mutations.push_back({.type = type, .key = key, .value = value});
    }
    Check(client_->MultiWrite(mutations).status);
  }
  void PutMany(Keys keys) { WriteMany(keys, MutationType::kPut, value_); }
  void DeleteMany(Keys keys) { WriteMany(keys, MutationType::kDelete, {}); }

  void Transact(Keys keys) {
    Transaction transaction(client_.get());
    const auto found = Checked(transaction.MultiGet(keys));
    for (size_t i = 0; i < keys.size(); ++i) {
      transaction.Put(keys[i], found.at(i).value_or(ReadResult{}).value + "!");
    }
    Checked(transaction.Commit());
  }

  void Follow(Keys keys) {
    if (watch_ == nullptr) {
      watch_ =
          std::make_unique<Watch>(client_.get(), WatchOptions{.prefix = "k:"});
      Check(watch_->Start());
    }
    Batch batch;
    for (const std::string_view key : keys) {
      batch.Add({.key = key, .value = value_});
    }
    Checked(client_->Commit(batch));
    // A result never ends inside a batch.
    const auto changes =
        Checked(watch_->Next(absl::Seconds(kTimeoutSeconds))).changes;
    Require(std::ranges::equal(
        changes, keys, [this](const Change& change, std::string_view key) {
          return change.key == key && change.value == value_;
        }));
  }

  void List(Keys keys) {
    size_t count = 0;
    ListOptions options{.prefix = "k:"};
    do {
      const ListResult page = Checked(client_->ListKeys(options));
      count += page.keys.size();
      options.cursor = page.cursor;
    } while (!options.cursor.empty());
    Require(count == keys.size());
  }

  void Scan(Keys keys) {
    const ScanResult page = Checked(
        client_->Scan({.start = std::string(keys[0]), .limit = keys.size()}));
    Require(std::ranges::equal(
        page.entries, keys, [this](const ScanEntry& one, std::string_view key) {
          return one.key == key && one.value == value_;
        }));
  }

  const std::unique_ptr<Client> client_;
  std::unique_ptr<Watch> watch_;
  std::string_view value_;
};

// They use only whale/whale.h.
class CJobs {
 public:
  CJobs(const std::string& address, const std::string& /*replicas*/) {
    const std::string timeout = absl::StrCat(kTimeoutSeconds, "s");
    const char* const options[] = {"cluster", address.c_str(), "timeout",
                                   timeout.c_str(), nullptr};
    whale_client* client = nullptr;
    CheckCall(whale_connect(options, &client));
    client_.reset(client);
  }

  static auto Find(const std::string& name) {
    static const std::map<std::string, void (CJobs::*)(Keys)> kJobs = {
        {"put", &CJobs::Put},
        {"get", &CJobs::Get},
        {"get_many", &CJobs::GetMany},
        {"put_many", &CJobs::PutMany},
        {"transaction", &CJobs::Transact},
        {"listing", &CJobs::List},
        {"scan", &CJobs::Scan}};
    return kJobs.at(name);
  }

  void Begin(std::string_view value) { value_ = value; }
  void End() {}

 private:
  using Result = std::unique_ptr<whale_result, decltype(&whale_free)>;

  // Keys or values, as an operation on many keys takes them.
  struct Joined {
    Joined() = default;
    explicit Joined(Keys parts) {
      for (const std::string_view part : parts) Add(part);
    }
    void Add(std::string_view part) {
      text += part;
      lengths.push_back(static_cast<uint32_t>(part.size()));
    }

    std::string text;
    std::vector<uint32_t> lengths;
  };

  static void CheckCall(whale_status status) {
    if (status != WHALE_OK) Require(false, whale_message());
  }

  static std::span<const whale_read> ReadsOf(const Result& result) {
    const whale_details& details = *whale_details_of(result.get());
    return {details.reads, details.read_count};
  }

  template <typename Found>
  static std::string_view ValueOf(const Found& found) {
    return {found.value, found.value_bytes};
  }

  Result Run(whale_operation operation, std::string_view key,
             std::string_view value = {}) {
    operation.size = sizeof(operation);
    operation.key = key.data();
    operation.key_bytes = key.size();
    operation.value = value.data();
    operation.value_bytes = value.size();
    whale_result* result = nullptr;
    CheckCall(whale_run(client_.get(), &operation, &result));
    return {result, whale_free};
  }

  void Put(Keys keys) { Run({.type = WHALE_PUT}, keys[0], value_); }
  void Get(Keys keys) {
    Require(ValueOf(*Run({.type = WHALE_GET}, keys[0])) == value_);
  }

  void GetMany(Keys keys) {
    const Joined names(keys);
    const Result result = Run({.type = WHALE_GET_MANY,
                               .key_lengths = names.lengths.data(),
                               .key_count = keys.size()},
                              names.text);
    Require(std::cmp_equal(
        std::ranges::count(ReadsOf(result), value_, ValueOf<whale_read>),
        keys.size()));
  }

  void PutMany(Keys keys) {
    const Joined names(keys);
    Joined values;
    for (size_t i = 0; i < keys.size(); ++i) values.Add(value_);
    Run({.type = WHALE_PUT_MANY,
         .key_lengths = names.lengths.data(),
         .key_count = keys.size(),
         .value_lengths = values.lengths.data()},
        names.text, values.text);
  }

  void Transact(Keys keys) {
    const Joined names(keys);
    whale_transaction* transaction = whale_transaction_begin(client_.get());
    whale_result* got = nullptr;
    CheckCall(whale_transaction_get_many(transaction, names.text.data(),
                                         names.lengths.data(), keys.size(),
                                         &got));
    const Result result(got, whale_free);
    for (size_t i = 0; i < keys.size(); ++i) {
      const std::string value = std::string(ValueOf(ReadsOf(result)[i])) + "!";
      const whale_mutation put = {.size = sizeof(put),
                                  .type = WHALE_PUT,
                                  .key = keys[i].data(),
                                  .key_bytes = keys[i].size(),
                                  .value = value.data(),
                                  .value_bytes = value.size()};
      CheckCall(whale_transaction_write(transaction, &put));
    }
    CheckCall(whale_transaction_commit(transaction, 0, nullptr));
    whale_transaction_free(transaction);
  }

  void List(Keys keys) {
    size_t count = 0;
    std::string cursor;
    do {
      const Result page = Run({.type = WHALE_LIST_KEYS}, "k:", cursor);
      count += page->key_count;
      cursor = ValueOf(*page);
    } while (!cursor.empty());
    Require(count == keys.size());
  }

  void Scan(Keys keys) {
    const Result page =
        Run({.type = WHALE_SCAN, .most_keys = keys.size()}, {}, keys[0]);
    Require(std::ranges::equal(
        std::span(page->keys, page->key_count), keys,
        [this](const whale_key* one, std::string_view key) {
          return std::string_view(one->key, one->key_bytes) == key &&
                 ValueOf(*one) == value_;
        }));
  }

  std::unique_ptr<whale_client, decltype(&whale_close)> client_{nullptr,
                                                                whale_close};
  std::string_view value_;
};

using Command = std::vector<std::string_view>;
using Reply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

std::string_view TextOf(const redisReply* reply) {
  return {reply->str, reply->len};
}

std::span<redisReply*> ElementsOf(const redisReply* reply) {
  return {reply->element, reply->elements};
}

Command Joined(std::string_view name, Keys keys) {
  Command command = {name};
  command.insert(command.end(), keys.begin(), keys.end());
  return command;
}

class RespJobs {
 public:
  RespJobs(const std::string& address, std::string awaited_replicas)
      : awaited_replicas_(std::move(awaited_replicas)) {
    const size_t colon = address.find(':');
    context_.reset(address.starts_with('/')
                       ? redisConnectUnix(address.c_str())
                       : redisConnect(address.substr(0, colon).c_str(),
                                      std::stoi(address.substr(colon + 1))));
    Require(context_->err == 0, context_->errstr);
    redisSetTimeout(context_.get(), {.tv_sec = kTimeoutSeconds, .tv_usec = 0});
  }

  static auto Find(const std::string& name) {
    static const std::map<std::string, void (RespJobs::*)(Keys)> kJobs = {
        {"put", &RespJobs::Put},
        {"get", &RespJobs::Get},
        {"head", &RespJobs::Head},
        {"delete", &RespJobs::Delete},
        {"set_ttl", &RespJobs::SetTtl},
        {"increment", &RespJobs::Increment},
        {"lock", &RespJobs::TakeLock},
        {"get_many", &RespJobs::GetMany},
        {"put_many", &RespJobs::PutMany},
        {"delete_many", &RespJobs::Delete},
        {"transaction", &RespJobs::Transact},
        {"watch", &RespJobs::Follow},
        {"listing", &RespJobs::List},
        {"scan", &RespJobs::Scan},
        {"pipelined_mset", &RespJobs::PipelineMset},
        {"hincrby", &RespJobs::IncrementField},
        {"script", &RespJobs::SumLengths},
        {"keys", &RespJobs::ListAtOnce},
        {"scan_type", &RespJobs::ListStrings}};
    return kJobs.at(name);
  }

  void Begin(std::string_view value) { value_ = value; }
  void End() { position_ = "0"; }

 private:
  // Sends the commands as one pipeline. No reply is an error.
  std::vector<Reply> Send(const std::vector<Command>& commands) {
    std::vector<const char*> words;
    std::vector<size_t> lengths;
    for (const Command& command : commands) {
      words.clear();
      lengths.clear();
      for (const std::string_view word : command) {
        words.push_back(word.data());
        lengths.push_back(word.size());
      }
      redisAppendCommandArgv(context_.get(), static_cast<int>(words.size()),
                             words.data(), lengths.data());
    }
    std::vector<Reply> replies;
    while (replies.size() < commands.size()) {
      void* reply = nullptr;
      if (redisGetReply(context_.get(), &reply) != REDIS_OK) {
        Require(false, context_->errstr);
      }
      replies.emplace_back(static_cast<redisReply*>(reply), freeReplyObject);
      Require(replies.back()->type != REDIS_REPLY_ERROR,
              TextOf(replies.back().get()));
    }
    return replies;
  }

  // WAIT has no timeout here, so it replies only when the replicas have all.
  std::vector<Reply> Write(std::vector<Command> commands) {
    if (awaited_replicas_ != "0") {
      commands.push_back({"WAIT", awaited_replicas_, "0"});
    }
    return Send(commands);
  }

  // Requires the same number as the reply of each command.
  void WriteEach(const std::vector<Command>& commands, size_t number) {
    const std::vector<Reply> replies = Write(commands);
    for (size_t i = 0; i < commands.size(); ++i) {
      Require(std::cmp_equal(replies[i]->integer, number));
    }
  }

  Command Mset(Keys keys) const {
    Command command = {"MSET"};
    for (const std::string_view key : keys) {
      command.insert(command.end(), {key, value_});
    }
    return command;
  }

  void Put(Keys keys) { Write({{"SET", keys[0], value_}}); }
  void Get(Keys keys) {
    Require(TextOf(Send({{"GET", keys[0]}})[0].get()) == value_);
  }
  void Head(Keys keys) {
    const auto replies = Send({{"STRLEN", keys[0]}, {"PTTL", keys[0]}});
    Require(std::cmp_equal(replies[0]->integer, value_.size()) &&
            replies[1]->integer == -1);
  }
  void Delete(Keys keys) { WriteEach({Joined("DEL", keys)}, keys.size()); }
  void SetTtl(Keys keys) { WriteEach({{"EXPIRE", keys[0], "3600"}}, 1); }
  void Increment(Keys keys) { WriteEach({{"INCR", keys[0]}}, 1); }
  void PutMany(Keys keys) { Write({Mset(keys)}); }

  // The release fails unless the SET has taken the lock.
  void TakeLock(Keys keys) {
    constexpr std::string_view kRelease =
        "if redis.call('get', KEYS[1]) == ARGV[1] then "
        "return redis.call('del', KEYS[1]) end";
    Write({{"SET", keys[0], "owner", "NX", "PX", "30000"}});
    WriteEach({{"EVAL", kRelease, "1", keys[0], "owner"}}, 1);
  }

  void GetMany(Keys keys) {
    const auto replies = Send({Joined("MGET", keys)});
    Require(std::cmp_equal(
        std::ranges::count(ElementsOf(replies[0].get()), value_, TextOf),
        keys.size()));
  }

  void Transact(Keys keys) {
    const auto read = Send({Joined("WATCH", keys), Joined("MGET", keys)});
    Require(read[1]->elements == keys.size());
    std::vector<std::string> values(keys.size());
    Command mset = {"MSET"};
    for (size_t i = 0; i < keys.size(); ++i) {
      values[i] = std::string(TextOf(read[1]->element[i])) + "!";
      mset.insert(mset.end(), {keys[i], values[i]});
    }
    Require(Write({{"MULTI"}, mset, {"EXEC"}})[2]->elements == 1);
  }

  void Follow(Keys keys) {
    std::vector<Command> commands = {{"MULTI"}, Mset(keys)};
    for (const std::string_view key : keys) {
      commands.push_back({"XADD", "changes", "*", key, value_});
    }
    commands.push_back({"EXEC"});
    Write(std::move(commands));
    const auto replies = Send({{"XREAD", "STREAMS", "changes", position_}});
    Require(replies[0]->elements == 1);
    const auto entries = ElementsOf(replies[0]->element[0]->element[1]);
    Require(std::ranges::equal(
        entries, keys, [this](const redisReply* entry, std::string_view key) {
          const auto pair = ElementsOf(entry->element[1]);
          return TextOf(pair[0]) == key && TextOf(pair[1]) == value_;
        }));
    position_ = TextOf(entries.back()->element[0]);
  }

  void Walk(Keys keys, std::string_view filter, std::string_view argument) {
    size_t count = 0;
    std::string cursor = "0";
    do {
      const auto replies =
          Send({{"SCAN", cursor, filter, argument, "COUNT", "1000"}});
      cursor = TextOf(replies[0]->element[0]);
      count += replies[0]->element[1]->elements;
    } while (cursor != "0");
    // While Valkey grows its table, SCAN may return a key twice.
    Require(count >= keys.size());
  }
  void List(Keys keys) { Walk(keys, "MATCH", "k:*"); }
  void ListStrings(Keys keys) { Walk(keys, "TYPE", "string"); }
  void ListAtOnce(Keys keys) {
    Require(Send({{"KEYS", "k:*"}})[0]->elements == keys.size());
  }

  void Scan(Keys keys) {
    const auto replies =
        Send({{"ZRANGEBYLEX", "index", "[" + std::string(keys[0]), "+", "LIMIT",
               "0", absl::StrCat(keys.size())}});
    Require(std::ranges::equal(ElementsOf(replies[0].get()), keys, {}, TextOf));
    GetMany(keys);
  }

  void PipelineMset(Keys keys) {
    constexpr size_t kKeysPerCommand = 10;
    Require(keys.size() % kKeysPerCommand == 0, "the batch does not divide");
    std::vector<Command> commands;
    for (size_t at = 0; at < keys.size(); at += kKeysPerCommand) {
      commands.push_back(Mset(keys.subspan(at, kKeysPerCommand)));
    }
    Write(std::move(commands));
  }

  void IncrementField(Keys keys) {
    std::vector<Command> commands;
    for (const std::string_view key : keys) {
      commands.push_back({"HINCRBY", key, "f0", "1"});
    }
    WriteEach(commands, 1);
  }

  // The script gets the keys as plain arguments, and so declares none.
  void SumLengths(Keys keys) {
    Command command = {"EVAL",
                       "local sum = 0 for _, key in ipairs(ARGV) do "
                       "sum = sum + #redis.call('get', key) end return sum",
                       "0"};
    command.insert(command.end(), keys.begin(), keys.end());
    Require(std::cmp_equal(Send({command})[0]->integer,
                           keys.size() * value_.size()));
  }

  const std::string awaited_replicas_;
  std::unique_ptr<redisContext, decltype(&redisFree)> context_{nullptr,
                                                               redisFree};
  std::string_view value_;
  std::string position_ = "0";  // in the stream of changes
};

template <typename Jobs>
void Serve(const std::string& address, const std::string& awaited_replicas) {
  std::optional<Jobs> jobs;
  for (std::string line; std::getline(std::cin, line);) {
    const auto request = nlohmann::json::parse(line);
    const auto job = Jobs::Find(request.at("job"));
    const std::string value = request.at("value");
    const size_t batch = request.at("batch"), passes = request.at("passes");
    std::vector<std::string> names(request.at("keys").get<size_t>());
    Require(batch > 0 && names.size() % batch == 0, "the keys do not divide");
    for (size_t i = 0; i < names.size(); ++i) {
      names[i] = absl::StrFormat("k:%08d", i);
    }
    const std::vector<std::string_view> keys(names.begin(), names.end());

    const int64_t begin_ns = MonotonicNs();
    if (!jobs) jobs.emplace(address, awaited_replicas);
    jobs->Begin(value);
    for (size_t at = 0; at < passes * keys.size(); at += batch) {
      (*jobs.*job)(Keys(keys).subspan(at % keys.size(), batch));
    }
    const int64_t spent_ns = MonotonicNs() - begin_ns;
    jobs->End();
    std::cout << static_cast<double>(spent_ns) / 1e9 << '\n' << std::flush;
  }
}

}  // namespace
}  // namespace whale::bench::breadth

int main(int argc, char** argv) try {
  namespace breadth = whale::bench::breadth;
  const std::string protocol = argc == 4 ? argv[1] : "";
  if (protocol == "whale") {
    breadth::Serve<breadth::WhaleJobs>(argv[2], argv[3]);
  } else if (protocol == "c") {
    breadth::Serve<breadth::CJobs>(argv[2], argv[3]);
  } else if (protocol == "resp") {
    breadth::Serve<breadth::RespJobs>(argv[2], argv[3]);
  } else {
    std::cerr << "usage: whale_breadth_driver whale|c|resp ADDRESS REPLICAS\n"
                 "bench/publish.py starts this program.\n";
    return 2;
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "bad request or address: " << error.what() << "\n";
  return 2;
}
