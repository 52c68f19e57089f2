// Runs a hundred puts from the program's own event loop.
//
//   whale_example_event_loop [HOST:PORT]
#include <poll.h>
#include <whale/client.h>

#include <iostream>
#include <string>

namespace {

absl::Status Run(whale::Client& client) {
  absl::Status first_error;
  int acknowledged = 0;
  for (int i = 0; i < 100; ++i) {
    client.PutAsync("event/" + std::to_string(i), "value", {},
                    [&](const absl::StatusOr<whale::WriteResult>& result) {
                      first_error.Update(result.status());
                      if (result.ok()) ++acknowledged;
                    });
  }
  while (client.in_flight() > 0) {
    // The program's other descriptors would be in this set, too.
    pollfd readable = {
        .fd = client.descriptor(), .events = POLLIN, .revents = 0};
    const timespec timeout = absl::ToTimespec(client.PrepareWait());
    ppoll(&readable, 1, &timeout, nullptr);
    client.Poll();  // runs the callbacks
  }
  std::cout << acknowledged << " puts acknowledged\n";
  return first_error;
}

}  // namespace

int main(int argc, char** argv) {
  const auto client = whale::Client::Connect(
      {.coordinators = {argc > 1 ? argv[1] : "127.0.0.1:7400"},
       .timeout = absl::Seconds(60)});
  const absl::Status status = client.ok() ? Run(**client) : client.status();
  if (!status.ok()) std::cerr << status << "\n";
  return status.ok() ? 0 : 1;
}
