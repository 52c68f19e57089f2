// For tests: the two ends of a tcp connection that has long messages.
#ifndef WHALE_FABRIC_TCP_TEST_ENDS_H_
#define WHALE_FABRIC_TCP_TEST_ENDS_H_

#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "fabric/tcp/tcp_fabric.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp {

// A fabric that accepts everybody, and keeps the messages that it receives.
struct TestEnd {
  explicit TestEnd(const TcpOptions& options)
      : fabric(CreateTcpFabric(options).value()) {}

  void Poll() {
    std::array<Event, 16> events;
    for (const Event& event : std::span(events).first(fabric->Poll(events))) {
      if (event.kind == EventKind::kConnectRequest) {
        fabric->Accept(event.connection, {});
      } else if (event.kind == EventKind::kConnected) {
        if (allows_long) fabric->AllowLongMessages(event.connection);
        connections.push_back(event.connection);
      } else if (event.kind == EventKind::kReceived) {
        messages.emplace_back(reinterpret_cast<const char*>(event.data),
                              event.length_bytes);
        if (event.outcome == Outcome::kCanceled) ++cut;
      } else if (event.kind == EventKind::kCompleted) {
        ++completed;
      } else {
        ++ended;
      }
    }
  }
  void ConnectTo(TestEnd& server) {
    const size_t before = connections.size();
    fabric->Connect(server.fabric->address(), {});
    while (connections.size() == before && ended == 0) {
      Poll();
      server.Poll();
    }
    server.Poll();
  }
  void Send(size_t connection, std::string_view message) {
    std::byte* const room =
        fabric->BeginMessage(connections.at(connection), message.size());
    ASSERT_NE(room, nullptr);
    message.copy(reinterpret_cast<char*>(room), message.size());
    fabric->EndMessage(connections[connection], message.size());
    fabric->FlushMessages();
  }
  bool HasRoom(size_t connection) const {
    return fabric->HasRoomForLongMessage(connections.at(connection));
  }

  const std::unique_ptr<Fabric> fabric;
  bool allows_long = true;
  std::vector<ConnectionId> connections;
  std::vector<std::string> messages;
  int cut = 0;
  int completed = 0;
  int ended = 0;
};

}  // namespace whale::fabric::tcp

#endif  // WHALE_FABRIC_TCP_TEST_ENDS_H_
