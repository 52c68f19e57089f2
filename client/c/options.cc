#include "client/c/options.h"

#include <string>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "common/duration_parse.h"
#include "common/status_macros.h"

namespace whale::c {
namespace {

struct TextOption {
  std::string_view name;
  std::string ClientOptions::*member;
};
constexpr TextOption kTextOptions[] = {
    {"fabric", &ClientOptions::fabric},
    {"tls-ca", &ClientOptions::tls_ca_file},
    {"tls-cert", &ClientOptions::tls_certificate_file},
    {"tls-key", &ClientOptions::tls_key_file},
    {"token", &ClientOptions::token},
    {"token-file", &ClientOptions::token_file},
    {"verbs", &ClientOptions::verbs},
};

// If a name is missing from the list, the token takes the place of a name.
// Tokens have at least 16 characters, and the names of options fewer.
std::string ShownName(const std::string& name) {
  const std::string shown = name.substr(0, name.find('='));
  if (shown.size() < 16) return shown == name ? name : shown + "=***";
  return absl::StrCat("*** (", name.size(), " characters)");
}

absl::Status Wrong(const std::string& name, const std::string& value,
                   std::string_view cure) {
  return absl::InvalidArgumentError(absl::StrCat(
      "option ", name, " is \"", value, "\"; it must be ", std::string(cure)));
}

absl::Status SetFlag(const std::string& name, const std::string& value,
                     bool* flag) {
  if (value != "true" && value != "false") {
    return Wrong(name, value, "true or false");
  }
  *flag = value == "true";
  return absl::OkStatus();
}

absl::Status Set(const std::string& name, const std::string& value,
                 Options* options) {
  for (const TextOption& option : kTextOptions) {
    if (option.name != name) continue;
    options->*option.member = value;
    return absl::OkStatus();
  }
  if (name == "cluster") {
    options->coordinators = absl::StrSplit(value, ',', absl::SkipWhitespace());
  } else if (name == "timeout") {
    if (!ParseDurationWithDays(value, &options->timeout)) {
      return Wrong(name, value, "a time with its unit, such as 250ms or 5s");
    }
  } else if (name == "allow-plaintext") {
    return SetFlag(name, value, &options->allow_plaintext);
  } else if (name == "primary-reads") {
    return SetFlag(name, value, &options->primary_reads);
  } else if (name == "shared") {
    return SetFlag(name, value, &options->is_shared);
  } else if (name == "interruptible") {
    return SetFlag(name, value, &options->is_interruptible);
  } else if (name == "buffer-bytes") {
    if (!absl::SimpleAtoi(value, &options->buffer_bytes)) {
      return Wrong(name, value, "a number of bytes");
    }
  } else {
    return absl::InvalidArgumentError(absl::StrCat(
        "there is no option \"", ShownName(name),
        "\"; options are allow-plaintext, buffer-bytes, cluster, fabric, "
        "primary-reads, shared, timeout, tls-ca, tls-cert, tls-key, token, "
        "token-file and verbs"));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Options> ParseOptions(const char* const* options) {
  Options parsed;
  if (options == nullptr) return parsed;
  for (; options[0] != nullptr; options += 2) {
    if (options[1] == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(
          "option ", ShownName(options[0]),
          " has no value; give names and values in turn, then NULL"));
    }
    WHALE_RETURN_IF_ERROR(Set(options[0], options[1], &parsed));
  }
  return parsed;
}

}  // namespace whale::c
