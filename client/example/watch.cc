// Prints the changes of keys below "config/", until "config/stop" changes.
//
//   whale_example_watch [HOST:PORT]
#include <whale/client.h>
#include <whale/watch.h>

#include <iostream>

namespace {

absl::Status Run(whale::Client& client) {
  whale::Watch watch(&client, {.prefix = "config/"});
  if (absl::Status started = watch.Start(); !started.ok()) return started;
  // A cache would read the present keys now: after Start, it misses nothing.
  std::cout << "watching" << '\n' << std::flush;
  while (true) {
    const auto news = watch.Next(absl::Seconds(1));
    if (!news.ok()) return news.status();  // changes may be missing
    if (!news->stalled.ok()) std::cerr << "waiting: " << news->stalled << "\n";
    for (const whale::Change& change : news->changes) {
      if (change.key == "config/stop") return absl::OkStatus();
      std::cout << change.key << " = " << change.value.value_or("(deleted)")
                << '\n'
                << std::flush;
    }
  }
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
