// whale volume create, list, delete, import and export.
#include "whale/volume.h"

#include <csignal>
#include <memory>
#include <nlohmann/json.hpp>
#include <span>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "common/status_macros.h"
#include "common/unit_text.h"
#include "tools/base/default_signals.h"
#include "tools/base/output.h"
#include "tools/base/progress.h"
#include "tools/base/shell_word.h"
#include "tools/base/table.h"
#include "tools/options/cluster_flags.h"
#include "tools/options/program.h"
#include "tools/volume/byte_progress.h"
#include "tools/volume/image_file.h"
#include "tools/volume/import_file.h"
#include "volume/catalog.h"
#include "volume/export.h"
#include "volume/import.h"

namespace whale::tools {
namespace {

struct VolumeCommandFlags {
  ClusterFlags cluster;
  uint64_t size_bytes = 0;
  bool replace = false;
  bool exact = false;
  bool raw = false;
  bool accept_loss = false;
  bool quiet = false;
  bool json = false;
  std::string name;
  std::string file;
};

volatile std::sig_atomic_t is_import_interrupted = 0;

// The first signal lets the import free its pages; the second ends the process.
void CatchImportInterrupts() {
  struct sigaction action = {};
  action.sa_handler = [](int signal) {
    is_import_interrupted = 1;
    EndOnSignal(signal);
  };
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction before = {};
    sigaction(signal, nullptr, &before);
    if (before.sa_handler != SIG_IGN) sigaction(signal, &action, nullptr);
  }
}

nlohmann::ordered_json VolumeJson(const VolumeInfo& info) {
  return {{"name", info.name},
          {"bytes", info.bytes},
          {"id", info.id},
          {"generation", info.generation},
          {"lost", info.is_lost}};
}

// `done`: such as "created".
void PrintVolumeDone(const VolumeCommandFlags& flags, const char* done,
                     const VolumeInfo& info, const Progress& timer) {
  if (flags.json) {
    nlohmann::ordered_json out = VolumeJson(info);
    out["seconds"] = timer.seconds();
    Print(out.dump() + "\n");
  } else if (!flags.quiet) {
    Print(absl::StrFormat("%s volume %s of %s in %.2f s\n", done, info.name,
                          HumanBytes(info.bytes), timer.seconds()));
  }
}

absl::Status CreateVolume(const VolumeCommandFlags& flags,
                          const ClientOptions& client) {
  if (flags.size_bytes == 0) {
    return absl::InvalidArgumentError(
        "give the volume a size, such as --size 1GiB");
  }
  const Progress timer("create", /*is_quiet=*/true);
  WHALE_ASSIGN_OR_RETURN(const VolumeInfo info,
                         Volume::Create(client, flags.name, flags.size_bytes));
  PrintVolumeDone(flags, "created", info, timer);
  return absl::OkStatus();
}

absl::Status ListVolumes(const VolumeCommandFlags& flags,
                         const ClientOptions& client) {
  WHALE_ASSIGN_OR_RETURN(const auto names,
                         volume::ListNames(client, /*with_unfinished=*/true));
  Table table({"NAME", "SIZE", "STATE", "ID"});
  for (const auto& [info, is_volume, unfinished_bytes] : names) {
    const std::string& name = info.name;
    nlohmann::ordered_json json = VolumeJson(info);
    json["unfinished_bytes"] = unfinished_bytes;
    if (flags.json) Print(json.dump() + "\n");
    table.Add({name, info.bytes == 0 ? "-" : HumanBytes(info.bytes),
               !is_volume     ? "unfinished"
               : info.is_lost ? "data loss"
                              : "ok",
               info.id});
    if (unfinished_bytes == 0 || flags.json) continue;
    PrintNote(absl::StrCat("volume list: an unfinished import or delete of ",
                           name, " takes ", HumanBytes(unfinished_bytes),
                           "; if it no longer runs, ",
                           is_volume ? "the next import of that volume"
                                     : "`whale volume delete " + name + "`",
                           " frees the space"));
  }
  if (!flags.json) Print(table.Text());
  return absl::OkStatus();
}

absl::Status DeleteVolume(const VolumeCommandFlags& flags,
                          const ClientOptions& client) {
  WHALE_RETURN_IF_ERROR(Volume::Delete(
      client, flags.name, ByteProgress("delete " + flags.name, flags.quiet)));
  if (flags.json) {
    Print(nlohmann::ordered_json({{"name", flags.name}, {"deleted", true}})
              .dump() +
          "\n");
  } else if (!flags.quiet) {
    Print(absl::StrCat("deleted volume ", flags.name, "\n"));
  }
  return absl::OkStatus();
}

volume::Replaces WhatImportReplaces(const VolumeCommandFlags& flags,
                                    const ImportFile& file) {
  if (!flags.replace) return volume::Replaces::kNothing;
  // The remains of a volume with data loss are discarded before the first read,
  // when the pipe may still turn out short.
  return file.is_exact() && !file.has_known_size() ? volume::Replaces::kIntact
                                                   : volume::Replaces::kAny;
}

absl::Status ImportVolume(const VolumeCommandFlags& flags,
                          const ClientOptions& client) {
  WHALE_ASSIGN_OR_RETURN(
      ImportFile file,
      ImportFile::Open(flags.file, flags.size_bytes, flags.exact));
  if (!flags.raw) WHALE_RETURN_IF_ERROR(file.CheckIsRaw());
  const Progress timer("import", /*is_quiet=*/true);
  CatchImportInterrupts();
  const auto read = [&file](uint64_t offset, std::span<char> buffer) {
    const absl::Status status = file.Read(offset, buffer);
    // Ctrl-C also ends the program before a pipe, which looks like its end.
    return is_import_interrupted != 0
               ? absl::CancelledError("interrupted; nothing was imported")
               : status;
  };
  VolumeImport from{
      .name = flags.name, .bytes = file.volume_bytes(), .read = read};
  from.skip_zeros = [&file](uint64_t offset) { return file.SkipZeros(offset); };
  from.progress = ByteProgress("import " + flags.name, flags.quiet);
  const volume::Replaces replaces = WhatImportReplaces(flags, file);
  const auto info = volume::ImportReplacing(client, from, replaces);
  const bool is_lost = absl::IsDataLoss(info.status());
  if (is_lost && replaces == volume::Replaces::kIntact) {
    return absl::DataLossError(
        absl::StrCat("a volume with data loss can be replaced only from a "
                     "file, not from a pipe: ",
                     info.status().message()));
  }
  if (absl::IsAlreadyExists(info.status())) {
    return absl::AlreadyExistsError(
        absl::StrCat("volume ", flags.name,
                     " exists; choose another name, or give --replace, which "
                     "discards its contents"));
  }
  WHALE_RETURN_IF_ERROR(info.status());
  file.WarnIfShort();
  PrintVolumeDone(flags, "imported", *info, timer);
  return absl::OkStatus();
}

void WarnOfTornFile(const VolumeCommandFlags& flags, volume::ExportLoss loss) {
  PrintNote(absl::StrCat(
      "whale: warning: the file may be torn: ",
      loss == volume::ExportLoss::kCertain
          ? "parts of the volume are gone, and it has zeros or older bytes in "
            "their place. Prefer a backup: after a lost shard, run `whale "
            "restore DIR --lost`, and import this file under another name. "
            "Without a backup, check it"
          : "the last writes may be missing, in whole or in part. Check it",
      ", such as with fsck, before `whale volume import ", flags.name, " ",
      ShellWord(flags.file), " --replace`"));
}

absl::Status ExportVolume(const VolumeCommandFlags& flags,
                          const ClientOptions& client) {
  if (flags.file == "-") {
    return absl::InvalidArgumentError(
        "an export writes in no order, so it needs a file, not standard "
        "output");
  }
  WHALE_ASSIGN_OR_RETURN(const auto file, ImageFile::Create(flags.file));
  const Progress timer("export", /*is_quiet=*/true);
  VolumeExport to = file->ExportOf(flags.name);
  to.progress = ByteProgress("export " + flags.name, flags.quiet);
  auto loss = volume::ExportLoss::kNone;
  WHALE_ASSIGN_OR_RETURN(const VolumeInfo info,
                         flags.accept_loss
                             ? volume::ExportAcceptingLoss(client, to, &loss)
                             : Volume::Export(client, to));
  WHALE_RETURN_IF_ERROR(file->Keep());
  if (info.is_lost) WarnOfTornFile(flags, loss);
  PrintVolumeDone(flags, "exported", info, timer);
  return absl::OkStatus();
}

using VolumeAction = absl::Status (*)(const VolumeCommandFlags&,
                                      const ClientOptions&);

int RunVolumeAction(VolumeAction action, const VolumeCommandFlags& flags) {
  const absl::StatusOr<ClientOptions> client = ClientOptionsOf(flags.cluster);
  const absl::Status status =
      client.ok() ? action(flags, *client) : client.status();
  if (status.ok()) return kExitOk;
  if (absl::IsNotFound(status)) return PrintOutcome(status);
  return PrintError(WithCure(status));
}

// Adds the flags that all have. They live as long as the command.
VolumeCommandFlags* SetUpVolumeCommand(Command* command, VolumeAction action) {
  const auto flags = std::make_shared<VolumeCommandFlags>();
  AddClusterFlags(&command->options, &flags->cluster);
  command->options.AddFlag("json", &flags->json, "print JSON");
  if (action != ListVolumes) {
    command->options.AddFlag("quiet", &flags->quiet, "no progress, no summary");
    command->options.AddArgument(
        "NAME", &flags->name,
        "of the volume: up to 128 letters, digits, '.', '_' and '-'");
  }
  command->run = [flags, action] { return RunVolumeAction(action, *flags); };
  return flags.get();
}

}  // namespace

void RegisterVolume(Program& program) {
  program.Group("volume",
                "Volumes: disks and memory that survive their machine");

  Command& create =
      program.Add("volume create", "Creates a volume of zeros",
                  "Only the pages that are written take space in the pools.");
  create.options.AddBytes(
      "size", &SetUpVolumeCommand(&create, CreateVolume)->size_bytes,
      "size of the volume, up to 1 TiB; required");

  SetUpVolumeCommand(
      &program.Add("volume list", "Prints the volumes",
                   "It also shows imports that still run or were killed, whose "
                   "pages take space. With --json, one object per line."),
      ListVolumes);

  SetUpVolumeCommand(
      &program.Add("volume delete", "Deletes a volume",
                   "Its writer, if there is one, gets errors from now on. Exit "
                   "code 1 when there is no such volume."),
      DeleteVolume);

  Command& from_file =
      program.Add("volume import", "Creates a volume with the bytes of a file",
                  "The volume appears atomically. Pages of zeros take no "
                  "space. A file that is shorter than --size is\n"
                  "padded with zeros, with a warning. A pipe must have exactly "
                  "that size, or nothing is imported:\n"
                  "  zcat disk.img.gz | whale volume import disk - --size 1GiB "
                  "--replace");
  VolumeCommandFlags* const flags =
      SetUpVolumeCommand(&from_file, ImportVolume);
  from_file.options.AddBytes("size", &flags->size_bytes,
                             "size of the volume, if it is to be larger than "
                             "the file or the file is a "
                             "pipe; 0: that of the file");
  from_file.options.AddFlag(
      "replace", &flags->replace,
      "if the volume exists, fence its writer and replace it");
  from_file.options.AddFlag(
      "exact", &flags->exact,
      "fail, and replace nothing, if the file is shorter than --size");
  from_file.options.AddFlag("raw", &flags->raw,
                            "take the file's bytes even if it looks "
                            "compressed, or like another format of image");
  from_file.options.AddArgument(
      "FILE", &flags->file,
      "raw image or block device, or - for standard input");

  Command& to_file = program.Add(
      "volume export", "Copies a volume into a new file",
      "The writer can continue. The file has the volume as it was after one "
      "transaction, with all that were\nacknowledged before. It is sparse, and "
      "appears only when it is complete. Exit code 1 when there is no\nsuch "
      "volume.");
  VolumeCommandFlags* const export_flags =
      SetUpVolumeCommand(&to_file, ExportVolume);
  to_file.options.AddFlag("accept-loss", &export_flags->accept_loss,
                          "if the volume reports data loss, write what is left "
                          "of it; the file may be torn");
  to_file.options.AddArgument("FILE", &export_flags->file,
                              "file to create; it must not exist");
}

}  // namespace whale::tools
