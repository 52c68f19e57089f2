// whale load: writes the records of a file or of Redis, many at a time.
#include <poll.h>
#include <unistd.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "common/input_file.h"
#include "common/printable.h"
#include "common/reserved_keys.h"
#include "common/status_macros.h"
#include "gateway/store/database_keys.h"
#include "tools/base/output.h"
#include "tools/base/shell_word.h"
#include "tools/load/load_redis.h"
#include "tools/load/loader.h"
#include "tools/load/redis_url.h"
#include "tools/load/volume_keys.h"
#include "tools/options/choice.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/records/database_files.h"
#include "tools/records/early_end.h"
#include "tools/records/records.h"

namespace whale::tools {
namespace {

struct LoadCommandFlags : LoadFlags {
  std::string format = "auto";
  int database = 0;
  CsvOptions csv;
  LoadRedisFlags redis;
  std::string file;
  const Options* options = nullptr;
};

// The records so far must not wait for a pipe that has nothing to read.
void BeforeRead(const InputFile& input, Loader* loader) {
  pollfd readable{.fd = input.fd(), .events = POLLIN};
  while (loader->has_writes() && poll(&readable, 1, /*timeout=*/0) == 0) {
    loader->Turn(absl::Milliseconds(1));
  }
}

// The keys of a dump name their database, except those of database 0.
absl::Status RemoveDatabasePrefix(int database, std::string* key) {
  if (database == 0 || !IsReservedKey(*key)) return absl::OkStatus();
  const auto [named, name] = gateway::SplitStoredKey(*key);
  if (named != database) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the key ", QuotedInput(name), " does not belong to database ",
        database, "; load a dump of several databases without --database"));
  }
  key->erase(0, gateway::kDatabasePrefixBytes);
  return absl::OkStatus();
}

absl::Status PutAll(RecordReader* reader, const LoadCommandFlags& flags,
                    Client* client, Loader* loader) {
  WriteOptions write = flags.write;
  VolumeKeyLoader volumes(client, loader);
  while (true) {
    WHALE_ASSIGN_OR_RETURN(auto record, reader->Next());
    if (!record) return volumes.Finish();
    const bool is_ordinary = CheckOrdinaryKey(record->key).ok();
    WHALE_RETURN_IF_ERROR(RemoveDatabasePrefix(flags.database, &record->key));
    write.lifetime = record->lifetime_ms != 0
                         ? absl::Milliseconds(record->lifetime_ms)
                         : absl::InfiniteDuration();
    write.typed = record->typed;
    WHALE_RETURN_IF_ERROR(is_ordinary
                              ? loader->Put(record->key, record->value, write)
                              : volumes.Put(record->key, record->value, write));
  }
}

// Without these, a command that an error advises would write to another
// cluster.
std::string GivenClusterFlags(const Options& options) {
  ClusterFlags unused;
  Options of_cluster("load");
  AddClusterFlags(&of_cluster, &unused);
  std::set<std::string> others = options.names();
  for (const std::string& name : of_cluster.names()) others.erase(name);
  std::string text;
  for (const std::string& word : options.GivenArguments(others)) {
    absl::StrAppend(&text, " ", ShellWord(word));
  }
  return text;
}

ReaderOptions ReaderOptionsOf(const LoadCommandFlags& flags) {
  return {.file_name = flags.file,
          .csv = flags.csv,
          .cluster_flags = GivenClusterFlags(*flags.options)};
}

absl::Status InFile(const std::string& name, const absl::Status& error) {
  return absl::Status(error.code(), absl::StrCat(name, ": ", error.message()));
}

absl::StatusOr<InputFile> OpenInput(const LoadCommandFlags& flags) {
  auto input = InputFile::OpenOrStandardInput(flags.file);
  if (input.ok()) return input;
  const absl::Status advice =
      CheckIsNoDatabaseDirectory(ReaderOptionsOf(flags));
  return advice.ok() ? input.status() : InFile(flags.file, advice);
}

absl::StatusOr<std::unique_ptr<RecordReader>> OpenReader(
    const LoadCommandFlags& flags, const InputFile* input, SkippedKeys* skipped,
    ByteSource source) {
  ReaderOptions options = ReaderOptionsOf(flags);
  options.is_pipe = IsPipe(*input);
  options.skip_leased = [skipped](const std::string& key) {
    skipped->Add(kKeyHasLease, key);
  };
  if (flags.format != "auto") {
    WHALE_ASSIGN_OR_RETURN(options.format, ParseRecordFormat(flags.format));
  }
  options.warn = [input](const std::string& warning) {
    PrintNote(absl::StrCat("whale: warning: ", input->name(), ": ", warning));
  };
  auto reader = OpenRecordReader(options, std::move(source));
  if (reader.ok()) return reader;
  return InFile(input->name(), reader.status());
}

int LoadFile(const LoadCommandFlags& flags) {
  if (flags.redis.target_database.value_or(0) != 0) {
    return PrintError(absl::InvalidArgumentError(
        "--target-database is only for a URL of Redis, not for a file; give "
        "--database"));
  }
  // A setting that is meant for `whale list` must not move database 0 of a dump
  // over the keys of another one.
  if (flags.database != 0 && !flags.options->HasArgument("--database")) {
    return PrintError(absl::InvalidArgumentError(absl::StrCat(
        "nothing was loaded: the environment or the file of settings names "
        "database ",
        flags.database, "; give --database ", flags.database,
        " to load into it, or --database 0, which also restores all databases "
        "of a dump")));
  }
  auto input = OpenInput(flags);
  if (!input.ok()) return PrintError(input.status());
  std::optional<Loader> loader;
  SkippedKeys skipped;
  const auto reader =
      OpenReader(flags, &*input, &skipped, [&](char* to, size_t max_bytes) {
        if (loader) BeforeRead(*input, &*loader);
        auto got = input->Read(to, max_bytes);
        // A disk may have stalled, and a volume's key takes synchronous calls.
        if (loader) loader->Poll();
        return got;
      });
  if (!reader.ok()) return PrintError(reader.status());
  const auto client = ConnectTo(flags.cluster);
  if (!client.ok()) return PrintError(client.status());
  Loader& writer = loader.emplace(flags, client->get(),
                                  gateway::DatabasePrefix(flags.database));
  absl::Status status = writer.Finish(
      input->name(), PutAll(reader->get(), flags, client->get(), &writer));
  if (status.ok()) {
    status = PrintLoadSummary(input->name(), flags, writer, skipped);
  }
  return status.ok() ? kExitOk : PrintError(status);
}

// redis://host/0 is also a valid path.
bool NamesFile(const LoadCommandFlags& flags) {
  return !IsRedisUrl(flags.file) || access(flags.file.c_str(), F_OK) == 0;
}

int RunLoad(const LoadCommandFlags& flags) {
  if (NamesFile(flags)) return LoadFile(flags);
  if (flags.format != "auto" || flags.csv != CsvOptions()) {
    return PrintError(absl::InvalidArgumentError(
        "--format and the flags for CSV are only for a file, not for Redis"));
  }
  if (flags.options->HasArgument("--database") ||
      (flags.database != 0 && !flags.redis.target_database)) {
    return PrintError(absl::InvalidArgumentError(
        "nothing was loaded: --database and its setting are for a file; for "
        "Redis, choose the database to write to with --target-database"));
  }
  return LoadFromRedis(flags.file, flags, flags.redis);
}

absl::Status SetDelimiter(std::string_view text, CsvOptions* csv) {
  if (text == "auto") return absl::OkStatus();
  if (text == "tab" || text == "\\t") text = "\t";
  if (text.size() != 1 || text == "\"" || text == "\n" || text == "\r") {
    return absl::InvalidArgumentError(absl::StrCat(
        QuotedInput(text), " is no delimiter; give one character, or tab"));
  }
  csv->delimiter = text[0];
  return absl::OkStatus();
}

void AddCsvFlags(Options* options, CsvOptions* csv) {
  options->AddString(
      "key-column", &csv->key_column,
      "CSV: name or number (from 1) of the column with the keys");
  options->AddString("value-column", &csv->value_column,
                     "CSV: name or number of the column with the values");
  options->AddString("ttl-column", &csv->ttl_column,
                     "CSV: name or number of a column with TTLs");
  options->Add("ttl-unit", "UNIT", "ms",
               "CSV: unit of the TTLs: ns, us, ms, s, m, h, d or w; required "
               "if the column's name has one of these other than ms",
               [csv](std::string_view text) -> absl::Status {
                 WHALE_ASSIGN_OR_RETURN(csv->ttl_unit, ParseTtlUnit(text));
                 return absl::OkStatus();
               });
  options->Add(
      "delimiter", "CHAR", "auto",
      "CSV: one character, or tab; auto finds , ; | and tab",
      [csv](std::string_view text) { return SetDelimiter(text, csv); });
  options->Add("header", "WHEN", "auto",
               "CSV: yes if the first row names the columns, else no; auto "
               "looks for the columns' names, and refuses input "
               "that does not have them",
               [csv](std::string_view text) -> absl::Status {
                 if (text == "auto") return absl::OkStatus();
                 WHALE_ASSIGN_OR_RETURN(csv->has_header, ParseBool(text));
                 return absl::OkStatus();
               });
  options->AddCount("skip-rows", &csv->skip_rows,
                    "CSV: rows to skip at the top, not counting empty ones");
  options->AddFlag("trim", &csv->trim, "CSV: remove spaces around fields");
}

}  // namespace

void RegisterLoad(Program& program) {
  Command& command = program.Add(
      "load", "Writes the records of a file, or the keys of a Redis",
      "Formats:\n"
      "  tsv     key TAB value; \\t \\n \\r \\\\ are escapes\n"
      "  raw     key TAB value without escapes, as from sqlite3 -tabs or jq "
      "-r\n"
      "  csv     columns named key and value, or only two columns, or those\n"
      "          that --key-column and --value-column choose\n"
      "  json    {\"key\": .., \"value\": ..} on each line or in an array;\n"
      "          key_base64 and value_base64 hold bytes\n"
      "  consul  the output of consul kv export\n"
      "  etcd    the output of etcdctl get -w json; keys with a lease are "
      "skipped\n"
      "  dpkg    a dpkg status file, each paragraph under its package's name\n"
      "A third field \\@MS of tsv, and ttl_ms of csv and json, are TTLs in\n"
      "milliseconds from now. Where a key occurs twice, the last one wins.\n"
      "A load replaces keys of the same names, and so undoes later writes.\n\n"
      "redis://[USER:PASSWORD@]HOST[:PORT][/DB], or rediss:// for TLS (also "
      "valkey://, valkeys://), copies "
      "the strings,\nhashes and sets of that database with their TTLs, and "
      "replaces keys of the same names. Redis may\nbe in use, but later writes "
      "may be missed. Keys of other types and those beyond Whale's limits\nare "
      "counted and named; "
      "the exit code is then 2, unless --skip-unsupported is given.\nFor a "
      "Redis Cluster, name any node. All primaries are read, and get the same "
      "credentials.");
  auto flags = std::make_shared<LoadCommandFlags>();
  flags->options = &command.options;
  AddClusterFlags(&command.options, &flags->cluster);
  AddDurabilityFlag(&command.options, &flags->write);
  AddChoice(&command.options, "format", &flags->format,
            "tsv, csv, json, raw, consul, etcd or dpkg; auto: one of the first "
            "three, by the file's name and first lines");
  AddCsvFlags(&command.options, &flags->csv);
  command.options.AddCount(
      "database", &flags->database,
      "database of the gateway for the keys of a file; only on the command "
      "line. With 0, the keys of a dump return to their own databases",
      0, gateway::kDatabaseCount - 1);
  command.options.AddCount("in-flight", &flags->in_flight,
                           "max records that are written together", 1, 65536);
  command.options.AddFlag("quiet", &flags->quiet, "no progress lines");
  command.options.AddFlag("json", &flags->json, "print the summary as JSON");
  command.options.AddFlag(
      "skip-unsupported", &flags->skips_unsupported,
      "exit with 0 even if there are keys that Whale cannot take");
  AddLoadRedisFlags(&command.options, &flags->redis);
  command.options.AddArgument(
      "FILE", &flags->file,
      "file to load, - for standard input, or the URL of a Redis database");
  command.options.UnneededIf({"Redis as the source"}, "FILE is no URL of Redis",
                             [flags] { return NamesFile(*flags); });
  command.run = [flags] { return RunLoad(*flags); };
}

}  // namespace whale::tools
