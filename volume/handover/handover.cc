#include "volume/handover/handover.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/write_all.h"

namespace whale::volume {
namespace {

// The file has these texts, then kOtherSettings further fields. A zero byte
// ends each field. The path of a token file comes last. Release 0.21.0 omits it
// if it is empty, and a standby of that release may start this release's
// module.
auto TextSettings(Settings& settings) {
  ClientOptions& client = settings.client;
  return std::array{&settings.volume.name, &settings.pool_path,
                    &client.fabric,        &client.verbs,
                    &client.tls_ca_file,   &client.tls_certificate_file,
                    &client.tls_key_file,  &client.token};
}
constexpr size_t kOtherSettings = 6;

std::string SettingsText(Settings& settings) {
  std::vector<std::string> fields;
  for (const std::string* text : TextSettings(settings)) {
    fields.push_back(*text);
  }
  fields.push_back(absl::StrJoin(settings.client.coordinators, ","));
  fields.push_back(absl::FormatDuration(settings.client.timeout));
  fields.emplace_back(settings.client.allow_plaintext ? "true" : "false");
  fields.push_back(absl::StrCat(settings.volume.bytes));
  fields.push_back(absl::StrCat(settings.volume.owner));
  const std::optional<uint64_t>& replaces = settings.volume.replaces;
  fields.push_back(replaces ? absl::StrCat(*replaces) : "");
  fields.push_back(settings.client.token_file);
  return absl::StrJoin(fields, std::string(1, '\0'));
}

bool ParseSettings(const std::string& text, Settings* settings) {
  const std::vector<std::string> fields = absl::StrSplit(text, '\0');
  const auto texts = TextSettings(*settings);
  const size_t required = texts.size() + kOtherSettings;
  if (fields.size() < required) return false;
  if (fields.size() > required) settings->client.token_file = fields[required];
  auto field = fields.begin();
  for (std::string* setting : texts) *setting = *field++;
  settings->client.coordinators = absl::StrSplit(field[0], ',');
  if (uint64_t replaces = 0; absl::SimpleAtoi(field[5], &replaces)) {
    settings->volume.replaces = replaces;
  }
  return absl::SimpleAtoi(field[4], &settings->volume.owner) &&
         absl::ParseDuration(field[1], &settings->client.timeout) &&
         absl::SimpleAtob(field[2], &settings->client.allow_plaintext) &&
         absl::SimpleAtoi(field[3], &settings->volume.bytes);
}

absl::Status CannotHandOver(int error) {
  return absl::UnavailableError(absl::StrCat(
      "cannot pass the volume's settings on: ", std::strerror(error)));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Handover>> Handover::Create(Settings settings) {
  // The program may change its directory.
  for (std::string* path :
       {&settings.client.tls_ca_file, &settings.client.tls_certificate_file,
        &settings.client.tls_key_file, &settings.client.token_file}) {
    std::error_code error;
    if (!path->empty()) *path = std::filesystem::absolute(*path, error);
  }
  std::unique_ptr<Handover> handover(new Handover());
  handover->file_ = FileDescriptor(memfd_create("whale-volume", MFD_CLOEXEC));
  const int fd = handover->file_.get();
  if (fd < 0 || fchmod(fd, 0600) != 0) return CannotHandOver(errno);
  const int error =
      WriteAll(fd, std::string(kSharedBytes, '\0') + SettingsText(settings));
  if (error != 0) return CannotHandOver(error);
  if (!handover->Map()) return CannotHandOver(errno);
  handover->settings_ = std::move(settings);
  return handover;
}

absl::StatusOr<std::unique_ptr<Handover>> Handover::Open(
    const std::string& path) {
  std::unique_ptr<Handover> handover(new Handover());
  handover->file_ = FileDescriptor(open(path.c_str(), O_RDWR | O_CLOEXEC));
  const int fd = handover->file_.get();
  struct stat file = {};
  if (fd < 0 || fstat(fd, &file) != 0 || !handover->Map()) {
    return absl::UnavailableError(absl::StrCat(
        "cannot read the volume's settings from ", path, ": ",
        std::strerror(errno),
        "; the program must stay in the foreground, and keep its user"));
  }
  std::string text(file.st_size, '\0');
  const ssize_t length = pread(fd, text.data(), text.size(), kSharedBytes);
  text.resize(length < 0 ? 0 : length);
  if (!ParseSettings(text, &handover->settings_)) {
    return absl::UnavailableError(absl::StrCat(
        path, " has no settings of this release; start the command again"));
  }
  handover->file_.Reset();  // the program may close descriptors at will
  return handover;
}

Handover::~Handover() {
  if (shared_ != nullptr) munmap(shared_, kSharedBytes);
}

bool Handover::Map() {
  void* const page = mmap(nullptr, kSharedBytes, PROT_READ | PROT_WRITE,
                          MAP_SHARED, file_.get(), 0);
  if (page != MAP_FAILED) shared_ = page;
  return shared_ != nullptr;
}

std::string Handover::path() const {
  return absl::StrCat("/proc/", getpid(), "/fd/", file_.get());
}

}  // namespace whale::volume
