#include "tests/lies/lies.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstring>
#include <iterator>
#include <utility>

#include "common/check.h"
#include "common/units.h"
#include "fabric/shm/mapping.h"
#include "proto/pushed_values.h"

namespace whale::lies {
namespace {

using fabric::kGuardBytes;
using fabric::kMaxMessageBytes;
using fabric::shm::FlushBody;
using fabric::shm::HelloBody;
using fabric::shm::kGuardSlots;
using fabric::shm::kMaxRingBytes;
using fabric::shm::PacketType;
using fabric::shm::RecordHeader;
using fabric::shm::RecordType;
using fabric::shm::RegionReplyBody;
using fabric::shm::RegionRequestBody;
using wire::RequestType;
using Opening = RawClient::Opening;

constexpr uint32_t kValueBytes = 20'000;

void Store(uint64_t* word, uint64_t value) {
  __atomic_store_n(word, value, __ATOMIC_RELEASE);
}

// Descriptors that are no sealed memory. They live as long as the process.
int PlainFile() {
  static const int fd = [] {
    std::FILE* file = std::tmpfile();
    WHALE_CHECK(file != nullptr && ftruncate(fileno(file), kMiB) == 0);
    return fileno(file);
  }();
  return fd;
}
int MemoryThatMayShrink() {
  static const int fd = [] {
    const int memory = memfd_create("liar", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    WHALE_CHECK(memory >= 0 && ftruncate(memory, kMiB) == 0);
    return memory;
  }();
  return fd;
}
int SealedMemory() {
  static const FileDescriptor fd =
      *fabric::shm::CreateSealedMemory("liar", kGuardBytes + kValueBytes);
  return fd.get();
}

// --- The first packet ---

Lie InOpening(std::string name, std::function<void(Opening&)> change) {
  return {.name = "opening: " + std::move(name),
          .tell = [change = std::move(change)](RawClient& client) {
            Opening opening = client.HonestOpening();
            change(opening);
            client.Open(opening);
            return client.Await();
          }};
}

Lie InHello(std::string name, std::function<void(wire::Hello&)> change) {
  return InOpening("hello: " + std::move(name),
                   [change = std::move(change)](Opening& opening) {
                     wire::Hello hello;
                     std::memcpy(&hello, opening.hello.data(), sizeof(hello));
                     change(hello);
                     opening.hello = BytesOf(hello);
                   });
}

// With a proof that fits the lie.
Lie InProvedHello(std::string name, std::function<void(wire::Hello&)> change) {
  return {.name = "proved hello: " + std::move(name),
          .tell = [change = std::move(change)](RawClient& client) {
            Opening opening = client.HonestOpening();
            wire::Hello hello;
            std::memcpy(&hello, opening.hello.data(), sizeof(hello));
            change(hello);
            client.Prove(&hello);
            opening.hello = BytesOf(hello);
            client.Open(opening);
            return client.Await();
          }};
}

std::vector<Lie> OpeningLies() {
  return {
      InOpening("no ring", [](auto& o) { o.body.ring_bytes = 0; }),
      InOpening("odd ring", [](auto& o) { o.body.ring_bytes = 33'333; }),
      InOpening("ring that is larger than its memory",
                [](auto& o) { o.body.ring_bytes *= 2; }),
      InOpening("huge ring",
                [](auto& o) { o.body.ring_bytes = 2 * kMaxRingBytes; }),
      InOpening("endless ring",
                [](auto& o) { o.body.ring_bytes = uint64_t{1} << 63; }),
      InOpening("bit beyond the summary",
                [](auto& o) { o.body.summary_bit = 40'000; }),
      InOpening("bit far beyond the summary",
                [](auto& o) { o.body.summary_bit = ~0u; }),
      InOpening("no descriptors", [](auto& o) { o.descriptors.clear(); }),
      InOpening("one descriptor", [](auto& o) { o.descriptors.resize(1); }),
      InOpening("file as ring",
                [](auto& o) { o.descriptors[0] = PlainFile(); }),
      InOpening("ring that may shrink",
                [](auto& o) { o.descriptors[0] = MemoryThatMayShrink(); }),
      InOpening("summary that may shrink",
                [](auto& o) { o.descriptors[1] = MemoryThatMayShrink(); }),
      InOpening("sleep page that may shrink",
                [](auto& o) { o.descriptors[2] = MemoryThatMayShrink(); }),
      InOpening("terminal as sleep page",
                [](auto& o) { o.descriptors[2] = STDERR_FILENO; }),
      InOpening("hello: none", [](auto& o) { o.hello.clear(); }),
      InOpening("hello: short", [](auto& o) { o.hello.pop_back(); }),
      InOpening("hello: long", [](auto& o) { o.hello.resize(400); }),
      InOpening("hello: too long", [](auto& o) { o.hello.resize(900); }),
      InHello("another nonce", [](auto& h) { ++h.nonce; }),
      InHello("another client", [](auto& h) { ++h.ticket.holder; }),
      InHello("more rights",
              [](auto& h) { h.ticket.role = wire::Role::kServer; }),
      InHello("another key", [](auto& h) { ++h.ticket.key; }),
      InHello("magic", [](auto& h) { h.magic ^= 1; }),
      InHello("version", [](auto& h) { ++h.version; }),
      InProvedHello("no purpose",
                    [](auto& h) { h.purpose = wire::Purpose{0}; }),
      InProvedHello("unknown purpose",
                    [](auto& h) { h.purpose = wire::Purpose{9}; }),
      InProvedHello("cluster", [](auto& h) { h.cluster_uuid[15] ^= 1; }),
      InProvedHello("server", [](auto& h) { h.to_server += 7; }),
      InProvedHello("claims to be a primary",
                    [](auto& h) {
                      h.purpose = wire::Purpose::kDelivery;
                      h.from_server = 2;
                    }),
      InProvedHello("claims to be this server",
                    [](auto& h) {
                      h.purpose = wire::Purpose::kChain;
                      h.from_server = h.to_server;
                    }),
  };
}

// --- Packets on an open connection ---

Lie WithPacket(std::string name, PacketType type, std::string body) {
  return {.name = "packet: " + std::move(name),
          .tell = [type, body = std::move(body)](RawClient& client) {
            if (!client.Connect()) return Reaction::kNone;
            client.SendPacket(type, body);
            return client.Await();
          }};
}

std::vector<Lie> PacketLies() {
  return {
      WithPacket("second hello", PacketType::kHello, BytesOf(HelloBody{})),
      WithPacket("answer to no call", PacketType::kAccept,
                 BytesOf(HelloBody{})),
      WithPacket("refusal of nothing", PacketType::kReject, "no"),
      WithPacket("unknown type", PacketType{77}, ""),
      WithPacket("short request for memory", PacketType::kRegionRequest, "key"),
      WithPacket("invented key", PacketType::kRegionRequest,
                 BytesOf(RegionRequestBody{.key = 12'345})),
      WithPacket("key 0", PacketType::kRegionRequest,
                 BytesOf(RegionRequestBody{.key = 0})),
      WithPacket("memory that nobody asked for", PacketType::kRegionReply,
                 BytesOf(RegionReplyBody{.granted = 1})),
  };
}

// --- The message ring ---

Lie InRing(std::string name, std::function<void(RawClient&)> scribble) {
  return {.name = "ring: " + std::move(name),
          .tell = [scribble = std::move(scribble)](RawClient& client) {
            if (!client.Connect()) return Reaction::kNone;
            scribble(client);
            client.RingDoorbell();
            return client.Await();
          }};
}

// Publishes a record with this header and `published` bytes.
std::function<void(RawClient&)> Record(RecordType type, uint32_t length_bytes,
                                       uint64_t published) {
  return [=](RawClient& client) {
    const RecordHeader header{.type = type, .length_bytes = length_bytes};
    std::memcpy(client.out_records() + client.sent(), &header, sizeof(header));
    Store(&client.out_header()->tail, client.sent() + published);
  };
}

Reaction NeverTakesAnswers(RawClient& client) {
  if (!client.Join()) return Reaction::kNone;
  Reaction reaction = Reaction::kNone;
  // More than the ring and the credits together.
  for (int i = 0; i < 5000 && reaction == Reaction::kNone; ++i) {
    client.Send(client.Put("v"));
    if (i % 50 == 49) reaction = client.LookWithoutTaking();
  }
  return reaction;
}

// All that was sent to this client was taken, and more.
Reaction TakesMoreThanWasSent(RawClient& client) {
  if (!client.Join()) return Reaction::kNone;
  Store(&client.in_header()->head, uint64_t{1} << 40);
  Reaction reaction = Reaction::kNone;
  for (int i = 0; i < 5000 && reaction == Reaction::kNone; ++i) {
    client.Send(client.Put("v"));
    if (i % 50 == 49) reaction = client.LookWithoutTaking();
  }
  return reaction;
}

std::vector<Lie> RingLies() {
  constexpr uint64_t kHeader = sizeof(RecordHeader);
  return {
      InRing("end far away",
             [](auto& c) { Store(&c.out_header()->tail, uint64_t{1} << 50); }),
      InRing("end that goes back",
             [](auto& c) { Store(&c.out_header()->tail, ~uint64_t{15}); }),
      InRing("end within a record",
             [](auto& c) { Store(&c.out_header()->tail, c.sent() + 7); }),
      InRing("record of no type", Record(RecordType{0}, 0, kHeader)),
      InRing("record of unknown type", Record(RecordType{9}, 0, kHeader)),
      InRing("record longer than a message",
             Record(RecordType::kMessage, kMaxMessageBytes + 1, 16'384)),
      InRing("record that goes on behind the end",
             Record(RecordType::kMessage, 4096, 2 * kHeader)),
      InRing("record of 4 GiB", Record(RecordType::kMessage, ~0u, 2 * kHeader)),
      InRing("skip that does not lead to the start",
             Record(RecordType::kSkip, 64, 128)),
      InRing("immediate, as only servers send",
             Record(RecordType::kImmediate, 8, kHeader)),
      InRing("flush, as only servers ask for",
             Record(RecordType::kFlush, sizeof(FlushBody), kHeader + 32)),
      InRing("flush of another length", Record(RecordType::kFlush, 8, 32)),
      {.name = "ring: answers that are not taken",
       .tell = NeverTakesAnswers,
       .in_session = true},
      {.name = "ring: takes more answers than there were",
       .tell = TakesMoreThanWasSent,
       .in_session = true},
  };
}

// --- Requests ---

Lie InRequest(std::string name, std::function<void(wire::Request&)> change) {
  return {.name = "request: " + std::move(name),
          .tell =
              [change = std::move(change)](RawClient& client) {
                if (!client.Join()) return Reaction::kNone;
                std::string message = client.Put("value");
                wire::Request request;
                std::memcpy(&request, message.data(), sizeof(request));
                change(request);
                std::memcpy(message.data(), &request, sizeof(request));
                client.Send(message);
                return client.Await();
              },
          .in_session = true};
}

std::vector<Lie> RequestLies() {
  return {
      InRequest("no type", [](auto& r) { r.type = RequestType{0}; }),
      InRequest("unknown type", [](auto& r) { r.type = RequestType{200}; }),
      InRequest("type without a value",
                [](auto& r) { r.type = RequestType::kDelete; }),
      InRequest("type without a key",
                [](auto& r) { r.type = RequestType::kKeepAlive; }),
      InRequest("all flags", [](auto& r) { r.flags = 0xff; }),
      InRequest("buffer that is missing",
                [](auto& r) { r.flags = wire::kHasBuffer; }),
      InRequest("shard that is not", [](auto& r) { r.shard = 0xffff; }),
      InRequest("no key", [](auto& r) { r.key_bytes = 0; }),
      InRequest("longer key", [](auto& r) { ++r.key_bytes; }),
      InRequest("huge key", [](auto& r) { r.key_bytes = 0xffff; }),
      InRequest("shorter value", [](auto& r) { --r.value_bytes; }),
      InRequest("huge value", [](auto& r) { r.value_bytes = ~0u; }),
      InRequest("expected value without a condition",
                [](auto& r) { r.expected_bytes = 1; }),
      InRequest("expected value longer than all",
                [](auto& r) {
                  r.flags = wire::kIfEqual;
                  r.expected_bytes = r.value_bytes + 1;
                }),
      InRequest("huge expected value of a delete",
                [](auto& r) {
                  r.type = RequestType::kDelete;
                  r.flags = wire::kIfEqual;
                  r.expected_bytes = r.value_bytes = ~0u;
                }),
      InRequest("no epoch", [](auto& r) { r.epoch = 0; }),
      InRequest("epoch to come", [](auto& r) { ++r.epoch; }),
      InRequest("session of nobody", [](auto& r) { r.session ^= 1 << 20; }),
      InRequest("session of another client",
                [](auto& r) { r.session ^= 1 << wire::kSessionBits; }),
      InRequest("request 0", [](auto& r) { r.request = 0; }),
      {.name = "request: short",
       .tell =
           [](RawClient& client) {
             if (!client.Connect()) return Reaction::kNone;
             client.Send("short");
             return client.Await();
           }},
      {.name = "request: waits for what was never written",
       .tell =
           [](RawClient& client) {
             if (!client.Join()) return Reaction::kNone;
             wire::Request request =
                 client.MakeRequest(RequestType::kWaitReplicated);
             request.argument = uint64_t{1} << 50;
             client.Send(BytesOf(request));
             return client.Await();
           },
       .in_session = true},
  };
}

// --- Lists of keys ---

Lie InList(std::string name,
           std::function<void(wire::Request&, wire::ListPosition&)> change) {
  return {.name = "list: " + std::move(name),
          .tell =
              [change = std::move(change)](RawClient& client) {
                if (!client.Join()) return Reaction::kNone;
                wire::Request request = client.MakeRequest(RequestType::kList);
                request.value_bytes = sizeof(wire::ListPosition);
                wire::ListPosition from{};
                change(request, from);
                client.Send(BytesOf(request) + BytesOf(from));
                return client.Await();
              },
          .in_session = true};
}

std::vector<Lie> ListLies() {
  return {
      InList("behind the end",
             [](auto&, auto& p) { p.place = wire::kListEnd; }),
      InList("far behind the end", [](auto&, auto& p) { p.place = ~0u; }),
      InList("position in another shard", [](auto&, auto& p) { p.shard = 1; }),
      InList("prefix that is missing", [](auto& r, auto&) { r.key_bytes = 1; }),
      InList("huge prefix", [](auto& r, auto&) { r.key_bytes = 0xffff; }),
      InList("no position", [](auto& r, auto&) { r.value_bytes = 0; }),
      InList("huge position", [](auto& r, auto&) { r.value_bytes = ~0u; }),
      InList("position in a buffer",
             [](auto& r, auto&) { r.flags = wire::kHasBuffer; }),
      InList("epoch to come", [](auto& r, auto&) { ++r.epoch; }),
  };
}

// --- Parts of the log ---

Lie InLogRead(std::string name, std::function<void(wire::Request&)> change) {
  return {.name = "log: " + std::move(name),
          .tell =
              [change = std::move(change)](RawClient& client) {
                if (!client.Join()) return Reaction::kNone;
                wire::Request request =
                    client.MakeRequest(RequestType::kReadLog);
                request.argument = 1;
                change(request);
                client.Send(BytesOf(request));
                return client.Await();
              },
          .in_session = true};
}

std::vector<Lie> LogReadLies() {
  return {
      InLogRead("before the beginning", [](auto&) {}),
      InLogRead("key that is missing", [](auto& r) { r.key_bytes = 1; }),
      InLogRead("value", [](auto& r) { r.value_bytes = 1; }),
  };
}

// --- Large values in memory of the client ---

// A put whose value the server has to fetch, from memory that is not what it
// should be.
Lie InBuffer(
    std::string name,
    std::function<void(wire::BufferGrant&, RawClient::Handover&)> change) {
  return {.name = "buffer: " + std::move(name),
          .tell =
              [change = std::move(change)](RawClient& client) {
                if (!client.Join()) return Reaction::kNone;
                wire::BufferGrant grant{.key = 99, .length_bytes = kValueBytes};
                RawClient::Handover handover{
                    .body = {.key = 99,
                             .file_offset = kGuardBytes,
                             .length_bytes = kValueBytes,
                             .granted = 1,
                             .readable = 1},
                    .descriptor = SealedMemory()};
                change(grant, handover);
                client.hand_over = [&](uint64_t) { return handover; };
                client.Send(client.PutFromBuffer(grant, kValueBytes));
                return client.Await();
              },
          .in_session = true};
}

std::vector<Lie> BufferLies() {
  return {
      InBuffer("key 0", [](auto& g, auto&) { g.key = 0; }),
      InBuffer("address behind the memory",
               [](auto& g, auto&) { g.address = kValueBytes; }),
      InBuffer("address far away",
               [](auto& g, auto&) { g.address = ~uint64_t{100}; }),
      InBuffer("refused", [](auto&, auto& h) { h.body.granted = 0; }),
      InBuffer("not to be read", [](auto&, auto& h) { h.body.readable = 0; }),
      InBuffer("another key", [](auto&, auto& h) { h.body.key = 98; }),
      InBuffer("no descriptor", [](auto&, auto& h) { h.descriptor = -1; }),
      InBuffer("plain file",
               [](auto&, auto& h) { h.descriptor = PlainFile(); }),
      InBuffer("memory that may shrink",
               [](auto&, auto& h) { h.descriptor = MemoryThatMayShrink(); }),
      InBuffer("longer than its memory",
               [](auto&, auto& h) { h.body.length_bytes = kMiB; }),
      InBuffer("endless",
               [](auto&, auto& h) { h.body.length_bytes = ~uint64_t{0}; }),
      InBuffer("over the guard",
               [](auto&, auto& h) { h.body.file_offset = 0; }),
      InBuffer("place beyond the guard",
               [](auto&, auto& h) { h.body.slot = kGuardSlots; }),
      InBuffer("revoked", [](auto&, auto& h) { h.body.incarnation = 7; }),
      {.name = "buffer: never handed over",
       .tell =
           [](RawClient& client) {
             if (!client.Join()) return Reaction::kNone;
             client.Send(client.PutFromBuffer(
                 {.key = 99, .length_bytes = kValueBytes}, kValueBytes));
             return client.Await();
           },
       .in_session = true},
  };
}

// --- Values ahead of their puts ---

// An honest push has `value_bytes` 5. The put after it grants no memory, so it
// succeeds only by the push.
Lie InPush(std::string name, wire::Push push, uint32_t put_bytes = 5) {
  return {.name = "push: " + std::move(name),
          .tell =
              [=](RawClient& client) {
                if (!client.Join()) return Reaction::kNone;
                client.Send(BytesOf(push) + "value");
                client.Send(client.PutFromBuffer({.length_bytes = put_bytes},
                                                 put_bytes) +
                            BytesOf(uint64_t{0}));
                return client.Await();
              },
          .in_session = true};
}

std::vector<Lie> PushLies() {
  return {
      InPush("another mark", {.mark = 0x81, .value_bytes = 5}),
      InPush("more than its value", {.value_bytes = 4}, 4),
      InPush("less than its value", {.value_bytes = 6}, 6),
      InPush("huge value", {.value_bytes = ~0u}),
      InPush("gap", {.value_bytes = 6, .offset = 1}, 6),
      InPush("offset that wraps", {.value_bytes = 5, .offset = ~uint64_t{1}}),
      InPush("another number", {.value_bytes = 5, .number = 1}),
      InPush("longer put", {.value_bytes = 5}, kValueBytes),
  };
}

}  // namespace

std::vector<Lie> AllLies() {
  std::vector<Lie> all;
  for (std::vector<Lie> some :
       {OpeningLies(), PacketLies(), RingLies(), RequestLies(), ListLies(),
        LogReadLies(), BufferLies(), PushLies()}) {
    all.insert(all.end(), std::make_move_iterator(some.begin()),
               std::make_move_iterator(some.end()));
  }
  return all;
}

}  // namespace whale::lies
