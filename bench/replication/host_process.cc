#include "bench/replication/host_process.h"

#include <unistd.h>

#include <atomic>
#include <csignal>
#include <map>
#include <thread>
#include <utility>

#include "bench/replication/node_thread.h"

namespace whale::bench::replication {
namespace {

constexpr int kSignalLookMs = 100;

std::atomic<bool> is_told_to_exit = false;

void CatchExitSignals() {
  std::signal(SIGPIPE, SIG_IGN);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    std::signal(signal, [](int) { is_told_to_exit = true; });
  }
}

void DeliverLetters(LineStream* parent,
                    std::map<uint32_t, Mailbox>* mailboxes) {
  while (!parent->has_ended() && !is_told_to_exit) {
    const auto line = parent->Receive(kSignalLookMs);
    if (!line) continue;
    Envelope envelope = Envelope::FromLine(*line);
    const auto found = mailboxes->find(envelope.node);
    if (found == mailboxes->end()) return;
    found->second.Deliver(std::move(envelope.letter));
  }
}

}  // namespace

void RunHostProcess(const Case& config, const Site& site, uint32_t process,
                    LineStream* parent) {
  CatchExitSignals();
  auto memory =
      HostMemory::Open(site.memory.empty() || process == config.replicas
                           ? ""
                           : site.memory[process % site.memory.size()]);
  if (!memory.ok()) {
    Mailbox(0, parent).Send(
        {Letter::Kind::kFailure, std::string(memory.status().message())});
    _exit(1);
  }
  const System system = *FindMethod(config.method);
  Load load(config);
  std::map<uint32_t, Mailbox> mailboxes;
  std::vector<std::thread> threads;
  for (const Place& place : AllPlaces(config, system.has_receivers)) {
    if (ProcessOf(config, place) != process) continue;
    const uint32_t node = NumberOf(config, place);
    threads.emplace_back(NodeThread{
        .config = &config,
        .system = &system,
        .place = place,
        .mailbox = &mailboxes.try_emplace(node, node, parent).first->second,
        .directory = site.directory,
        .address =
            site.hosts.empty() ? "127.0.0.1" : site.hosts[process].address,
        .peer_address =
            site.hosts.empty() ? "" : site.hosts[process == 0 ? 1 : 0].address,
        .tls = site.tls,
        .memory = memory->get(),
        .load = &load});
  }
  DeliverLetters(parent, &mailboxes);
  if ((*memory)->is_device()) {
    // Peers can write to it until the fabrics are closed.
    for (auto& [node, mailbox] : mailboxes) {
      mailbox.Deliver({Letter::Kind::kFailure, "the process was stopped"});
    }
    for (std::thread& thread : threads) thread.join();
    memory->reset();
  }
  _exit(0);
}

absl::Status LendDevice(const std::string& path) {
  return HostMemory::Lend(path, [] {
    CatchExitSignals();
    LineStream borrower(STDIN_FILENO, STDOUT_FILENO);
    borrower.Send("lent");
    while (!borrower.has_ended() && !is_told_to_exit) {
      borrower.Receive(kSignalLookMs);
    }
  });
}

}  // namespace whale::bench::replication
