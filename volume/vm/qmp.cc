#include "volume/vm/qmp.h"

#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "volume/vm/monitor_log.h"

namespace whale::vm {

absl::StatusOr<Qmp::Json> Qmp::Receive() {
  size_t end = 0;
  while ((end = input_.find('\n')) == std::string::npos) {
    char buffer[4096];
    const ssize_t got = read(fd(), buffer, sizeof buffer);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return absl::AbortedError("QEMU has ended");
    input_.append(buffer, static_cast<size_t>(got));
  }
  Json message = Json::parse(input_.substr(0, end), nullptr, false);
  input_.erase(0, end + 1);
  if (!message.is_object()) {
    return absl::FailedPreconditionError("the program does not speak QMP");
  }
  if (message.contains("event")) {
    on_event_(message.value("event", ""),
              message.value("data", Json::object()));
  }
  return message;
}

absl::Status Qmp::AwaitEvent() { return Receive().status(); }

void Qmp::Send(const std::string& command, const Json& arguments,
               int attached_fd) {
  const Json request = {{"execute", command},
                        {"arguments", arguments},
                        {"id", std::string(kOwnCommandId)}};
  channel_.Send(request.dump(), attached_fd);  // Receive notices a failure
}

absl::StatusOr<Qmp::Json> Qmp::Call(const std::string& command,
                                    const Json& arguments, int attached_fd) {
  Send(command, arguments, attached_fd);
  for (;;) {
    WHALE_ASSIGN_OR_RETURN(Json message, Receive());
    if (message.contains("return")) return std::move(message["return"]);
    if (message.contains("error")) {
      return absl::FailedPreconditionError(
          absl::StrCat("QEMU refuses '", command,
                       "': ", message["error"].value("desc", "")));
    }
  }
}

}  // namespace whale::vm
