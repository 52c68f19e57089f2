// Two servers with a connection each way, over paths that can stall. The
// simulator has no acknowledgements that ride, so only these tests cover them.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <cstring>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "common/address.h"
#include "common/check.h"
#include "common/clock.h"
#include "common/file_descriptor.h"
#include "common/prng.h"
#include "fabric/opposites.h"
#include "fabric/tcp/frames.h"
#include "fabric/tcp/tcp_fabric.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::riders_test {
namespace {

// One direction of a path. It passes whole frames.
struct Lane {
  void Move(int from, int to) {
    std::array<char, 4096> part;
    for (ssize_t got = 0;
         (got = recv(from, part.data(), part.size(), MSG_DONTWAIT)) > 0;) {
      held.append(part.data(), got);
    }
    FrameHeader frame;
    while (!is_stalled && held.size() >= sizeof(frame)) {
      std::memcpy(&frame, held.data(), sizeof(frame));
      const bool is_bare =
          frame.kind == FrameKind::kRead || frame.kind == FrameKind::kFlush;
      const size_t bytes = sizeof(frame) + (is_bare ? 0 : frame.length_bytes);
      if (held.size() < bytes) return;
      riders += frame.kind == FrameKind::kRider ? 1 : 0;
      if (!drops_done || frame.kind != FrameKind::kDone) {
        send(to, held.data(), bytes, MSG_NOSIGNAL);
      }
      held.erase(0, bytes);
    }
  }

  std::string held;
  bool is_stalled = false;
  bool drops_done = false;
  int riders = 0;
};

// Relays one connection. It does not pass on its end.
struct Path {
  explicit Path(const std::string& target) {
    sockaddr_in ip{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    auto* const any = reinterpret_cast<sockaddr*>(&ip);
    socklen_t length = sizeof(ip);
    for (const int fd : {listener.get(), callee.get()}) {
      const int on = 1;
      setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    }
    WHALE_CHECK(bind(listener.get(), any, length) == 0 &&
                listen(listener.get(), 1) == 0 &&
                getsockname(listener.get(), any, &length) == 0);
    address = "127.0.0.1:" + std::to_string(ntohs(ip.sin_port));
    ip.sin_port = htons(ParseHostPort(target)->port);
    WHALE_CHECK(connect(callee.get(), any, length) == 0);
  }
  void Move() {
    if (!caller.valid()) {
      caller = FileDescriptor(
          accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    }
    forth.Move(caller.get(), callee.get());
    back.Move(callee.get(), caller.get());
  }

  FileDescriptor listener{socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)};
  FileDescriptor callee{socket(AF_INET, SOCK_STREAM, 0)};
  FileDescriptor caller;
  std::string address;
  Lane forth;
  Lane back;
};

// Request n copies word n of `numbers` to `written` at the peer, or from there
// to `read`. Each completion is checked against that memory.
struct Server {
  static constexpr size_t kWords = 4096;
  struct Words {
    std::array<uint64_t, kWords> numbers, written, read;
  };

  explicit Server(TcpOptions options) {
    options.listen_address = "127.0.0.1:0";
    options.handshake_us = 600'000'000;
    fabric = CreateTcpFabric(options).value();
    for (size_t i = 0; i < kWords; ++i) words.numbers[i] = i;
    region =
        fabric
            ->Register({reinterpret_cast<std::byte*>(&words), sizeof(words)},
                       {.remote_read = true, .remote_write = true})
            .value();
    key = fabric->MakeGrant(region, 0, sizeof(words)).key;
  }
  Opposites& opposites() const { return dynamic_cast<Opposites&>(*fabric); }

  void Post(Opcode opcode = Opcode::kWrite) {
    const bool reads = opcode == Opcode::kRead;
    pending.push_back(++posted);
    const WorkRequest request{
        .opcode = opcode,
        .signaled = true,
        .local = &(reads ? words.read : words.numbers).at(posted),
        .length_bytes = 8,
        .remote_key = peer->key,
        .remote_address = 8 * (reads ? posted : kWords + posted),
        .cookie = posted};
    ASSERT_EQ(fabric->Post(out, {&request, 1}), PostResult::kOk);
  }
  void Poll() {
    std::array<Event, 16> events;
    for (const Event& event : std::span(events).first(fabric->Poll(events))) {
      if (event.kind == EventKind::kConnectRequest) {
        accepted = event.connection;
        fabric->TrustPeer(accepted);
        fabric->Accept(accepted, {});
      } else if (event.kind == EventKind::kCompleted) {
        OnCompleted(event);
      }
    }
  }
  void OnCompleted(const Event& event) {
    ASSERT_FALSE(pending.empty());
    ASSERT_EQ(event.cookie, pending.front());
    pending.pop_front();
    if (event.outcome != Outcome::kOk) {
      ++failed;
    } else if (event.opcode != Opcode::kRemoteFlush) {
      const auto& to =
          event.opcode == Opcode::kRead ? words.read : peer->words.written;
      EXPECT_EQ(to[event.cookie], event.cookie) << "completed too early";
    }
  }

  Words words{};
  std::unique_ptr<Fabric> fabric;
  RegionId region;
  uint64_t key = 0;
  Server* peer = nullptr;
  std::unique_ptr<Path> path;  // of `out`
  ConnectionId in, out, accepted;
  ConnectionId of_client;  // at the client, to this server
  uint64_t posted = 0;
  std::deque<uint64_t> pending;
  int failed = 0;
};

struct World {
  explicit World(const TcpOptions& options_of_b = {}) : b(options_of_b) {
    a.peer = &b;
    b.peer = &a;
    for (Server* server : {&a, &b}) {
      server->of_client = Dial(client, server->fabric->address());
      Reconnect(*server);
    }
  }

  ConnectionId Dial(Server& from, const std::string& address) {
    const ConnectionId id = from.fabric->Connect(address, {});
    EXPECT_TRUE(RunUntil([&] { return from.fabric->FreeSlots(id) > 0; }));
    return id;
  }
  void Reconnect(Server& from) {
    Server& to = *from.peer;
    from.fabric->Close(from.out);
    from.pending.clear();
    to.fabric->Revoke(to.in);
    from.path = std::make_unique<Path>(to.fabric->address());
    from.out = Dial(from, from.path->address);
    from.fabric->TrustPeer(from.out);
    to.in = to.accepted;
    from.opposites().Name(from.out, ++names);
    to.opposites().Name(to.in, names);
    for (Server* s : {&a, &b}) s->opposites().Pair(s->in, s->out);
  }
  void Turn() {
    for (Server* server : {&a, &b, &client}) {
      if (server->path != nullptr) server->path->Move();
      server->Poll();
    }
  }
  bool RunUntil(const std::function<bool()>& holds) {
    const int64_t end_ns = BootClock().NowNs() + 60'000'000'000;
    while (!holds() && BootClock().NowNs() < end_ns) Turn();
    return holds();
  }
  bool Finishes(const Server& server) {
    return RunUntil([&] { return server.pending.empty(); });
  }
  // The server takes its peer's requests beside a client's, and delivers.
  void BusyTurn(Server& server) const {
    server.peer->fabric->FlushMessages();
    server.peer->path->Move();
    client.fabric->BeginMessage(server.of_client, 0);
    client.fabric->EndMessage(server.of_client, 0);
    client.fabric->FlushMessages();
    server.Poll();
    server.Post();
    server.fabric->FlushMessages();
  }
  // Ends with a write of `a` whose only acknowledgement is a rider on its way.
  // One try is enough, unless the kernel delays a packet.
  void Ride() {
    for (int tries = 0; tries < 100; ++tries) {
      a.Post();
      BusyTurn(b);
      if (b.words.written[a.posted] != 0 &&
          b.fabric->PrepareWait() != INT64_MAX)
        return;
    }
    FAIL() << "nothing rides";
  }

  Server a{{}};
  Server b;
  Server client{{}};
  uint64_t names = 0;
};

TEST(TcpRiders, RiderCompletesAWrite) {
  World w;
  w.a.path->back.is_stalled = true;
  w.Ride();
  EXPECT_TRUE(w.Finishes(w.a));
  EXPECT_EQ(w.a.failed, 0);
}

TEST(TcpRiders, RiderWaitsForTheDataOfAnEarlierRead) {
  World w;
  Lane& answers = w.a.path->back;
  answers.is_stalled = answers.drops_done = true;
  w.a.Post(Opcode::kRead);
  ASSERT_TRUE(w.RunUntil([&] { return !answers.held.empty(); }));
  w.Ride();
  w.b.Post();
  ASSERT_TRUE(w.Finishes(w.b));
  EXPECT_EQ(w.a.pending.size(), w.a.posted);
  answers.is_stalled = false;
  EXPECT_TRUE(w.Finishes(w.a));
  EXPECT_EQ(w.a.failed, 0);
}

TEST(TcpRiders, OnlyTheWriteAfterARevokedGrantFails) {
  World w;
  w.b.path->forth.is_stalled = true;
  w.Ride();
  w.b.fabric->Deregister(w.b.region);
  w.a.Post();
  w.BusyTurn(w.b);
  EXPECT_TRUE(w.Finishes(w.a));
  EXPECT_EQ(w.a.failed, 1);
  EXPECT_EQ(w.b.words.written[w.a.posted], 0u);
}

TEST(TcpRiders, RiderOfAFormerConnectionCompletesNothing) {
  World w;
  w.b.path->forth.is_stalled = true;
  w.Ride();
  w.Reconnect(w.a);
  w.a.path->forth.is_stalled = true;
  w.a.Post();
  w.b.path->forth.is_stalled = false;
  w.b.Post();
  ASSERT_TRUE(w.Finishes(w.b));
  EXPECT_GT(w.b.path->forth.riders, 0);
  EXPECT_EQ(w.a.pending.size(), 1u);
}

TEST(TcpRiders, EndOfTheCarrierLosesNoAcknowledgement) {
  World w;
  w.Ride();
  w.Reconnect(w.b);
  EXPECT_TRUE(w.Finishes(w.a));
  EXPECT_EQ(w.a.failed, 0);
}

// Servers blame the connection whose requests do not complete.
TEST(TcpRiders, SilentCarrierStallsOnlyItselfEvenIfItsOwnerSleeps) {
  World w;
  w.b.path->forth.is_stalled = w.b.path->back.is_stalled = true;
  w.Ride();
  const auto sleeps_until_completed = [&] {
    for (int naps = 0; naps < 100 && !w.a.pending.empty(); ++naps) {
      w.b.fabric->Wait(BootClock().NowNs() + 20'000'000);
      w.a.path->Move();
      w.a.Poll();
    }
    return w.a.pending.empty();
  };
  EXPECT_TRUE(sleeps_until_completed());
  EXPECT_EQ(w.a.failed, 0);
  EXPECT_EQ(w.b.pending.size(), w.b.posted);
}

TEST(TcpRiders, NothingPassesAHeldSync) {
  bool is_synced = false;
  World w({.persist = [](const std::byte*, size_t) { return uint64_t{1}; },
           .is_durable = [&](uint64_t) { return is_synced; }});
  w.a.Post(Opcode::kRemoteFlush);
  for (int i = 0; i < 10; ++i) {
    w.BusyTurn(w.b);
    w.BusyTurn(w.a);
  }
  ASSERT_TRUE(w.Finishes(w.b));
  EXPECT_EQ(w.a.pending.size(), w.a.posted);
  is_synced = true;
  EXPECT_TRUE(w.Finishes(w.a));
  EXPECT_EQ(w.a.path->forth.riders + w.b.path->forth.riders, 0);
}

void TakeRandomStep(World& w, Prng& random) {
  Server& server = random.Below(2) == 0 ? w.a : w.b;
  const uint64_t choice = random.Below(100);
  if (choice < 60) {
    w.BusyTurn(server);
  } else if (choice < 70) {
    server.Post(Opcode::kRead);
  } else if (choice < 80) {
    server.path->forth.is_stalled = random.Below(4) == 0;
    server.path->back.is_stalled = random.Below(3) == 0;
  } else if (choice < 90) {
    server.fabric->Wait(0);
  } else if (choice < 98) {
    w.Turn();
  } else {
    w.Reconnect(server);
  }
}

TEST(TcpRiders, RandomRequestsCompleteInOrderAndAfterTheirEffect) {
  int riders = 0;
  for (uint64_t seed = 1; seed <= 20 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Prng random(seed);
    World w;
    for (int step = 0; step < 300; ++step) TakeRandomStep(w, random);
    // The first must finish while the other's path may still be stalled.
    for (Server* server : {&w.a, &w.b}) {
      server->path->forth.is_stalled = server->path->back.is_stalled = false;
      EXPECT_TRUE(w.Finishes(*server));
      EXPECT_EQ(server->failed, 0);
      riders += server->path->forth.riders;
    }
  }
  EXPECT_GT(riders, 20);
}

}  // namespace
}  // namespace whale::fabric::tcp::riders_test
