// Messages of clients and of other servers to a server, as bytes.
//
// A real server in the simulator, alone or as a backup or the primary of a
// neighbour that is made here. The input is a list of messages: as they are,
// or with those fields made right that would have them refused at once.
// Hellos without a right proof are refused. Whatever comes, the server lives,
// and a client that behaves is answered.
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/units.h"
#include "common/version.h"
#include "proto/get_bundle.h"
#include "proto/peer_messages.h"
#include "proto/pushed_values.h"
#include "proto/request_traits.h"
#include "proto/wire.h"
#include "sim/server_node.h"
#include "sim/sim_fabric.h"
#include "sim/test_tickets.h"
#include "tests/fuzz/input.h"

namespace whale::sim {
namespace {

using fabric::ConnectionId;
using fabric::EventKind;

constexpr uint64_t kSegmentBytes = 64 << 10;
constexpr uint32_t kLargestValueBytes = kSegmentBytes / 2;
// Many of them must fit behind each other.
constexpr uint32_t kLargestSuffixBytes = 200;
constexpr uint32_t kServer = 2;
constexpr uint32_t kPeer = 1;
constexpr uint64_t kPeerIncarnation = 7;
constexpr uint64_t kEpoch = 2;
constexpr uint64_t kClient = 1;

NetworkOptions Network() {
  NetworkOptions options;
  options.min_delay_ns = options.max_delay_ns = 10 * kMicrosecond;
  return options;
}

ServerNodeOptions ServerOptions() {
  ServerNodeOptions options;
  options.id = ServerId(kServer);
  options.geometry.server = options.id;
  options.geometry.shard_count = 1;
  options.geometry.segment_bytes = kSegmentBytes;
  options.geometry.segment_slots = 8;
  options.geometry.ring_slots = 64;
  options.geometry.pool_uuid.fill(kServer);
  return options;
}

// A client or a server that talks to the server.
class Neighbour {
 public:
  Neighbour(World* world, SimNetwork* network, uint32_t node)
      : world_(world),
        memory_(1 << 16, pmem::Survives::kProcess),
        fabric_(network, node, nullptr) {
    region_ = *fabric_.Register({memory_.base(), memory_.length_bytes()},
                                {true, true});
  }

  void Connect(const wire::Hello& hello) {
    connection_ = fabric_.Connect("sim:" + std::to_string(kServer),
                                  std::as_bytes(std::span(&hello, 1)));
    RunFor(kMillisecond);
  }
  bool connected() const { return connected_; }
  size_t received() const { return received_; }
  void Send(std::string_view message) {
    if (!connected_ || message.size() > fabric::kMaxMessageBytes) return;
    std::byte* room = fabric_.BeginMessage(connection_, message.size());
    if (room == nullptr) return;
    message.copy(reinterpret_cast<char*>(room), message.size());
    fabric_.EndMessage(connection_, message.size());
    fabric_.FlushMessages();
  }
  void RunFor(int64_t ns) {
    world_->RunUntil(world_->now_ns() + ns);
    std::vector<fabric::Event> events(64);
    for (size_t count; (count = fabric_.Poll(events)) > 0;) {
      for (size_t i = 0; i < count; ++i) Take(events[i]);
    }
  }
  wire::BufferGrant Grant(uint64_t length_bytes) {
    const fabric::Grant grant = fabric_.MakeGrant(
        region_, 0, std::min<uint64_t>(length_bytes, memory_.length_bytes()));
    return {grant.key, grant.address, grant.length_bytes};
  }

 private:
  void Take(const fabric::Event& event) {
    if (event.kind == EventKind::kConnectRequest) {
      const wire::Hello answer = TestAnswer(event);
      fabric_.Accept(event.connection, std::as_bytes(std::span(&answer, 1)));
    } else if (event.connection != connection_) {
      return;
    } else if (event.kind == EventKind::kConnected) {
      connected_ = true;
    } else if (event.kind == EventKind::kDisconnected) {
      connected_ = false;
    } else if (event.kind == EventKind::kReceived) {
      ++received_;
    }
  }

  World* const world_;
  SimMemory memory_;
  SimFabric fabric_;
  fabric::RegionId region_;
  ConnectionId connection_;
  bool connected_ = false;
  size_t received_ = 0;
};

class Session {
 public:
  explicit Session(uint8_t members)
      : is_alone_(members % 3 == 0),
        network_(&world_, Network()),
        server_(&world_, &network_, ServerOptions(),
                [](const proto::ServerReport&) {}),
        client_(&world_, &network_, 101),
        peer_(&world_, &network_, kPeer) {
    network_.set_waker([this](uint32_t node) {
      if (node == kServer) server_.Wake();
    });
    WHALE_CHECK(server_.Start().ok());
    Activate(members % 3);
    client_.Connect(Hello(wire::Purpose::kClient));
    peer_.Connect(Hello(wire::Purpose::kChain));
  }

  void Step(fuzz::Input& input) {
    const uint8_t what = input.Take<uint8_t>();
    switch (what % 8) {
      case 0:
        return client_.Send(Bounded(input.TakeString()));
      case 1:
        return SendRequest(input);
      case 2:
        return SendPush(input);
      case 3:
        return peer_.Send(input.TakeString());
      case 4:
      case 5:
        return SendPeerMessage(input);
      case 6:
        return Connect(input);
      default:
        return client_.RunFor((1 + what / 8) * 100 * kMicrosecond);
    }
  }

  void Finish() {
    Turn();
    WHALE_CHECK(server_.running());
    Neighbour good(&world_, &network_, 102);
    good.Connect(Hello(wire::Purpose::kClient));
    WHALE_CHECK(good.connected());
    wire::Request get{};
    get.type = wire::RequestType::kGet;
    // A linearizable read would wait for the peer, which confirms none.
    get.flags = is_alone_ ? 0 : wire::kStaleRead;
    get.key_bytes = 1;
    get.epoch = kEpoch;
    good.Send(Bytes(get) + "k");
    good.RunFor(100 * kMillisecond);
    WHALE_CHECK(good.received() == 1);
  }

 private:
  template <typename T>
  static std::string Bytes(const T& value) {
    return {reinterpret_cast<const char*>(&value), sizeof(value)};
  }

  // Returns a type of message from 1 to `last`.
  template <typename Type>
  static Type UpTo(Type last, Type any) {
    return static_cast<Type>(1 + std::to_underlying(any) %
                                     std::to_underlying(last));
  }

  void Turn() {
    client_.RunFor(kMillisecond);
    peer_.RunFor(kMillisecond);
  }
  wire::Hello Hello(wire::Purpose purpose) const {
    return purpose == wire::Purpose::kClient
               ? TestClientHello(server_, kClient)
               : TestPeerHello(server_, purpose, kPeer, kPeerIncarnation);
  }
  // Alone, as a backup of the peer, or as its primary.
  void Activate(uint8_t members) {
    proto::Directive directive;
    directive.set_version(kReleaseVersions.newest);
    directive.set_cluster_uuid(std::string(16, kTestCluster));
    SetTestKeys(1, &directive);
    proto::Peer* peer = directive.add_peers();
    peer->set_server_id(kPeer);
    peer->set_incarnation(kPeerIncarnation);
    peer->set_fabric_address("sim:" + std::to_string(kPeer));
    proto::ShardDirective* shard = directive.add_shards();
    shard->set_step(proto::STEP_ACTIVATE);
    shard->set_epoch(kEpoch);
    const auto add = [shard](uint32_t server, uint64_t incarnation) {
      shard->add_members(server);
      shard->add_member_incarnations(incarnation);
    };
    if (members == 1) add(kPeer, kPeerIncarnation);
    add(kServer, server_.incarnation().value());
    if (members == 2) add(kPeer, kPeerIncarnation);
    shard->set_committed(kSegmentBytes);
    shard->set_start(kSegmentBytes);
    proto::EpochStart* start = shard->add_history();
    start->set_epoch(kEpoch);
    start->set_start(kSegmentBytes);
    shard->mutable_policy()->set_window_bytes(1 << 16);
    shard->mutable_policy()->set_session_lease_us(60'000'000);
    server_.OnDirective(directive);
    Turn();
  }

  // The segments here are smaller than a cluster's may be: in those, every
  // value up to the limit has room.
  static std::string Bounded(std::string_view bytes) {
    std::string message(bytes);
    wire::Request request;
    if (message.size() < sizeof(request)) return message;
    std::memcpy(&request, message.data(), sizeof(request));
    if (request.value_bytes <= kMaxValueBytes) {
      request.value_bytes %= MostValueBytes(request);
    }
    return message.replace(0, sizeof(request), Bytes(request));
  }
  static uint32_t MostValueBytes(const wire::Request& request) {
    return wire::Is<wire::kRewrites>(request.type) ? kLargestSuffixBytes
                                                   : kLargestValueBytes;
  }
  void SendRequest(fuzz::Input& input) {
    auto request = input.Take<wire::Request>();
    request.type = UpTo(wire::RequestType::kSnapshot, request.type);
    request.shard = 0;
    request.unsettled = 0;
    request.epoch = kEpoch;
    // Mostly its own, else anybody's.
    if (request.session % 8 != 0) {
      request.session = wire::SessionOf(kClient, request.session % 4);
    }
    request.request %= 1024;
    std::string_view body = input.TakeString();
    if (request.type == wire::RequestType::kList)
      return SendList(request, body);
    const bool keyed = wire::Is<wire::kKeyed>(request.type);
    const bool compares = keyed && request.type != wire::RequestType::kGet &&
                          (request.flags & wire::kIfEqual) != 0;
    request.key_bytes =
        keyed ? std::min<size_t>(request.key_bytes % 8, body.size()) : 0;
    if (wire::IsBundle(request.type, request.flags))
      request.key_bytes = body.size();
    std::string message;
    if ((request.flags & wire::kHasBuffer) != 0) {
      request.value_bytes %= MostValueBytes(request);
      request.expected_bytes = compares ? request.value_bytes : 0;
      message = Bytes(request) + Bytes(client_.Grant(request.value_bytes)) +
                std::string(body.substr(0, request.key_bytes));
      if (request.tag % 2 == 0) message += Bytes(uint64_t{0});  // of a push
    } else {
      const bool valued = wire::Is<wire::kValued>(request.type) ||
                          request.type == wire::RequestType::kShowTicket;
      request.value_bytes =
          valued || compares
              ? (body.size() - request.key_bytes) % MostValueBytes(request)
              : 0;
      request.expected_bytes %= request.value_bytes + 1;
      if (!valued) request.expected_bytes = request.value_bytes;
      if (!compares) request.expected_bytes = 0;
      message =
          Bytes(request) +
          std::string(body.substr(0, request.key_bytes + request.value_bytes));
    }
    client_.Send(message);
  }
  void SendPush(fuzz::Input& input) {
    const wire::Push push{.value_bytes = input.Take<uint16_t>(),
                          .offset = input.Take<uint8_t>(),
                          .number = input.Take<uint8_t>() % 2U};
    client_.Send(Bytes(push) + std::string(input.TakeString()));
  }
  // The body begins with the position.
  void SendList(wire::Request request, std::string_view body) {
    std::string position(body.substr(0, sizeof(wire::ListPosition)));
    position.resize(sizeof(wire::ListPosition));
    body.remove_prefix(std::min(body.size(), position.size()));
    request.flags &= wire::kOrdered | wire::kKeysOnly | wire::kIfSorted;
    request.key_bytes = body.size();
    request.value_bytes = position.size();
    client_.Send(Bytes(request) + std::string(body) + position);
  }
  void SendPeerMessage(fuzz::Input& input) {
    auto header = input.Take<wire::PeerHeader>();
    header.type = UpTo(wire::PeerMessageType::kSynced, header.type);
    header.shard = 0;
    header.chunk = 0;
    if (header.epoch % 8 != 0) header.epoch = kEpoch;
    std::string message(input.TakeString());
    using Type = wire::PeerMessageType;
    switch (header.type) {
      case Type::kSegmentGrants:
        header.count = message.size() / sizeof(wire::SegmentGrantEntry);
        message.resize(header.count * sizeof(wire::SegmentGrantEntry));
        break;
      case Type::kBackupReady:
        message.resize(sizeof(wire::BackupReady) - sizeof(header));
        break;
      case Type::kPrimaryReady:
        message.resize(sizeof(wire::PrimaryReady) - sizeof(header));
        break;
      case Type::kSuccessorReady:
        message.resize(sizeof(wire::SuccessorReady) - sizeof(header));
        break;
      case Type::kWake:
        if (!message.empty())
          message.resize(sizeof(wire::PieceHint) - sizeof(header));
        break;
      default:  // the input chooses the length
        break;
    }
    peer_.Send(Bytes(header) + message);
  }
  // Any hello; then an honest one, so that messages go on.
  void Connect(fuzz::Input& input) {
    const bool is_peer = input.Take<uint8_t>() % 2 == 0;
    Neighbour& neighbour = is_peer ? peer_ : client_;
    if (!neighbour.connected()) {
      neighbour.Connect(
          Hello(is_peer ? wire::Purpose::kChain : wire::Purpose::kClient));
      return;
    }
    const auto hello = input.Take<wire::Hello>();
    Neighbour stranger(&world_, &network_, 103);
    stranger.Connect(hello);
    WHALE_CHECK(!stranger.connected());
    // Now it is for this server, and its ticket has a key that counts.
    wire::Hello fitting = TestHello(server_, hello.purpose);
    fitting.from_server = hello.from_server;
    fitting.from_incarnation = hello.from_incarnation;
    fitting.ticket = hello.ticket;
    fitting.ticket.key = 1;
    std::memcpy(fitting.proof, hello.proof, sizeof(fitting.proof));
    stranger.Connect(fitting);
    WHALE_CHECK(!stranger.connected());
    CheckRenewal(fitting.ticket, input.TakeString());
    // With the proof, whatever it says.
    tickets::Prove(tickets::MakePass(TestKey(), fitting.ticket.role,
                                     fitting.ticket.holder),
                   &fitting);
    stranger.Connect(fitting);
  }

  // A request to the coordinator, without the secret.
  static void CheckRenewal(const wire::Ticket& ticket, std::string_view proof) {
    proto::Directive directive;
    SetTestKeys(1, &directive);
    const tickets::KeyRing keys(directive.ticket_keys());
    proto::GetTicketRequest request;
    request.set_proof(std::string(proof));
    request.set_ticket(std::string(proof));
    WHALE_CHECK(!tickets::RenewedClient(keys, request));
    request.set_ticket(Bytes(ticket));
    WHALE_CHECK(!tickets::RenewedClient(keys, request));
  }

  const bool is_alone_;
  World world_{1};
  SimNetwork network_;
  ServerNode server_;
  Neighbour client_;
  Neighbour peer_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t length) {
  fuzz::Input input(data, length);
  Session session(input.Take<uint8_t>());
  for (int i = 0; i < 64 && !input.empty(); ++i) session.Step(input);
  session.Finish();
  return 0;
}

}  // namespace whale::sim
