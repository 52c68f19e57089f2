#include "client/shared/forks.h"

#include <pthread.h>

#include <atomic>

namespace whale::client {
namespace {

std::atomic<int> open_clients = 0;

void AfterFork() {
  if (open_clients > 0) has_inherited_clients = true;
}

}  // namespace

OpenClient::OpenClient() {
  static const int once = pthread_atfork(nullptr, nullptr, AfterFork);
  static_cast<void>(once);
  ++open_clients;
}

OpenClient::~OpenClient() { --open_clients; }

}  // namespace whale::client
