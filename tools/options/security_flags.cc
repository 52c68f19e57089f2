#include "tools/options/security_flags.h"

#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <system_error>

#include "common/status_macros.h"
#include "control/rpc/token_source.h"

namespace whale::tools {
namespace {

void AddTls(Options* options, control::TlsFiles* tls, bool* allow_plaintext) {
  AddTlsFlags(options, tls);
  options->AddFlag("allow-plaintext", allow_plaintext,
                   "allow connections without TLS to other machines");
}

// A pipe can be read only once, and some commands connect several times.
absl::StatusOr<std::shared_ptr<control::TokenSource>> OpenOwnToken(
    const std::string& path) {
  using control::TokenSource;
  static std::mutex mutex;
  static std::map<std::string, std::shared_ptr<TokenSource>> pipes;
  const std::lock_guard lock(mutex);
  if (pipes.contains(path)) return pipes[path];
  auto source = TokenSource::Open(TokenSource::Kind::kOwn, path);
  std::error_code ignored;
  if (source.ok() && !std::filesystem::is_regular_file(path, ignored))
    pipes[path] = *source;
  return source;
}

}  // namespace

void AddTlsFlags(Options* options, control::TlsFiles* tls) {
  options->AddPath(
      "tls-ca", &tls->ca,
      "certificate (PEM) of the CA that signed the peers' certificates");
  options->AddPath("tls-cert", &tls->certificate, "own certificate (PEM)");
  options->AddPath("tls-key", &tls->key, "private key (PEM) of --tls-cert");
}

void AddSecurityFlags(Options* options, SecurityFlags* flags) {
  const Options::Section section(options, "Security");
  AddTls(options, &flags->tls, &flags->allow_plaintext);
  options->AddPath("token-file", &flags->token_file,
                   "file with the token that grants this process its rights");
}

absl::StatusOr<control::ClientSecurity> ClientSecurityOf(
    const SecurityFlags& flags) {
  control::ClientSecurity security;
  security.tls = flags.tls;
  security.allow_plaintext = flags.allow_plaintext;
  if (flags.token_file.empty()) return security;
  WHALE_ASSIGN_OR_RETURN(security.token_source, OpenOwnToken(flags.token_file));
  security.token = security.token_source->Current()->own;
  return security;
}

void AddServerSecurityFlags(Options* options,
                            control::ServerSecurity* security) {
  const Options::Section section(options, "Security");
  AddTls(options, &security->tls, &security->allow_plaintext);
  options->AddPath(
      "tokens", &security->tokens_file,
      "file of tokens; each line has a role (read-only, "
      "read-write, server or admin) and a token. Changes need no restart");
  AddSocketGroupFlag(options, &security->socket_group);
}

void AddKeyLifeFlag(Options* options, absl::Duration* life) {
  const Options::Section section(options, "Security");
  options->AddDuration(
      "key-life", life,
      "time after which the key for clients' tickets is replaced; a stolen "
      "ticket stays valid for up to twice this time");
}

void AddSocketGroupFlag(Options* options, std::string* group) {
  const Options::Section section(options, "Security");
  options->AddString("socket-group", group,
                     "group whose members may use this cluster on this "
                     "machine; its own user and root always may");
}

}  // namespace whale::tools
