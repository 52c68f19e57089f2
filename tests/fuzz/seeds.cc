// Writes the seeds of those fuzzers whose input is not text: a file or two for
// each below a directory. `fuzz_seeds DIRECTORY`.
#include <bit>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>
#include <utility>

#include "common/version.h"
#include "control/store/file_store.h"
#include "logstore/metadata_record.h"
#include "proto/get_bundle.h"
#include "proto/peer_messages.h"
#include "proto/snapshot.h"
#include "proto/wire.h"
#include "replica/cells.h"

namespace whale {
namespace {

template <typename T>
std::string Bytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof(value)};
}
std::string Byte(uint8_t value) { return Bytes(value); }
// As fuzz::Input::TakeString reads it.
std::string String(std::string_view text) {
  return Bytes(static_cast<uint16_t>(text.size())) + std::string(text);
}

logstore::RecordHeader Put() {
  logstore::RecordHeader header{};
  header.epoch_low = 1;
  header.key_bytes = 3;
  header.value_bytes = 5;
  header.session = 1;
  header.request = 1;
  return header;
}

std::string StateFile() {
  proto::StoredState state;
  state.set_cluster_version(kReleaseVersions.newest);
  state.set_revision(1);
  state.set_cluster_uuid("0123456789abcdef");
  state.set_segment_bytes(8 << 20);
  state.set_ring_slots(64);
  state.set_next_client(1000);
  return Byte(0) + control::EncodeStateFile(state);
}

// Two records, one of them a hole, and floors above both.
std::string Log() {
  return Byte(0) + Bytes(Put()) + String("keyvalue") + Byte(2) + Byte(0) +
         Bytes(Put()) + Bytes(uint64_t{7}) + Byte(5) +
         Bytes(uint32_t{4096 + 64}) + Bytes(uint32_t{4096 + 64});
}

// A metadata record, the cell that covers it, and a look at both.
std::string Delivery() {
  replica::DeliveryCell cell{};
  cell.delivered = 4096 + 64;
  cell.committed = 4096;
  cell.ring_position = 1;
  cell.sequence = 1;
  logstore::MetadataRecord record{};
  record.header = Put();
  return Byte(1) + Byte(1) + Bytes(uint32_t{0}) + Bytes(record) + Byte(0) +
         Byte(1) + Bytes(cell) + Byte(3);
}

// A change of the superblock's geometry, sealed, in both copies.
std::string Pool() {
  return Byte(3) + Bytes(uint32_t{72}) + String(Bytes(uint64_t{8192}));
}

std::string Request(wire::RequestType type, uint64_t number,
                    std::string_view body, uint8_t flags = 0) {
  wire::Request request{};
  request.flags = flags;
  request.type = static_cast<wire::RequestType>(static_cast<int>(type) - 1);
  request.key_bytes = 1;
  request.value_bytes = 5;  // counts only with a buffer
  request.session = 1;      // the first of its client
  request.request = number;
  if (type == wire::RequestType::kSnapshot) {
    request.lifetime_ms = std::bit_cast<uint64_t>(
        wire::SnapshotTerms{.shards = 1, .max_value_bytes = 1024});
  }
  return Byte(1) + Bytes(request) + String(body) + Byte(7);
}

std::string Client(uint8_t members) {
  return Byte(members) + Request(wire::RequestType::kOpenSession, 0, "") +
         Request(wire::RequestType::kPut, 1, "kvalue") +
         Request(wire::RequestType::kGet, 0, "k") +
         Request(wire::RequestType::kGet, 0, String("k") + String("absent"),
                 wire::kBundled) +
         Request(wire::RequestType::kCompareAndPut, 2, "kother") +
         Request(wire::RequestType::kList, 0, std::string(16, '\0') + "k") +
         Request(wire::RequestType::kDelete, 3, "k") +
         Request(wire::RequestType::kIncrement, 4, "k") +
         Request(wire::RequestType::kAppend, 5, "k1") +
         Request(wire::RequestType::kPut, 6, "hh\1\1f\1v", wire::kTypedValue) +
         Request(wire::RequestType::kEdit, 7, "hhi\1\1n\2-1r\1\1f") +
         Request(wire::RequestType::kSelect, 0, "h\1n\1f") +
         Request(wire::RequestType::kVoucher, 0, "") +
         Request(wire::RequestType::kSnapshot, 0, "k", wire::kOfPrefix) +
         Request(wire::RequestType::kReadLog, 0, "");
}

// A hash that is read, edited and emptied, and then a set.
std::string Elements() {
  return String("h\1\1f\1v") + String("\1f\1x") +
         String("hi\1\1n\2-1p\1\1f\1wn\1\1f\1x") + String("\1n") +
         String("hr\2\1f\1n") + String("") + String("sp\2\1x\1y") +
         String("\1y");
}

// Three gets without a limit, and the reply to their bundle.
std::string BundleReply() {
  using Entry = wire::BundleEntry;
  return Byte(3) + std::string(3, '\0') +
         String(Bytes(Entry{
                    .value_bytes = 1, .kind = Entry::kFound, .has_ttl = 1}) +
                Bytes(wire::BundleTtl{1, 1}) + "v" +
                Bytes(Entry{.kind = Entry::kAbsent}) +
                Bytes(Entry{.value_bytes = 50'000}));
}

// A stranger with a ticket of a reader.
std::string Hello() {
  wire::Hello hello{};
  hello.purpose = wire::Purpose::kClient;
  hello.ticket = {.role = wire::Role::kReader, .holder = 2};
  hello.nonce = 1;
  return Byte(0) + Byte(6) + Byte(1) + Bytes(hello) + Byte(7);
}

std::string Peers(uint8_t members) {
  std::string seed = Byte(members);
  constexpr auto kTypes = std::to_underlying(wire::PeerMessageType::kSynced);
  for (uint8_t type = 0; type < kTypes; ++type) {
    wire::PeerHeader header{};
    header.type = wire::PeerMessageType{type};
    header.epoch = 1;
    seed += Byte(4) + Bytes(header) + String(std::string(104, '\1')) + Byte(7);
  }
  return seed;
}

}  // namespace
}  // namespace whale

int main(int argc, char** argv) {
  using namespace whale;
  if (argc != 2) {
    std::cerr << "usage: fuzz_seeds DIRECTORY\n";
    return 2;
  }
  const std::filesystem::path root(argv[1]);
  const auto write = [&](const char* target, const char* name,
                         const std::string& bytes) {
    std::filesystem::create_directories(root / target);
    std::ofstream(root / target / name, std::ios::binary) << bytes;
  };
  write("state_file", "empty_cluster", StateFile());
  write("log", "put_and_hole", Log());
  write("delivery", "one_record", Delivery());
  write("pool", "other_segments", Pool());
  write("messages", "client_alone", Client(0));
  write("messages", "client_at_primary", Client(2));
  write("messages", "client_at_backup", Client(1));
  write("bundle_reply", "all_kinds", BundleReply());
  write("elements", "hash_and_set", Elements());
  write("messages", "push",
        Client(0) + Byte(2) + Bytes(uint32_t{5}) + String("value") +
            Request(wire::RequestType::kPut, 20, "k", wire::kHasBuffer));
  write("messages", "hello", Hello());
  write("messages", "peers_of_backup", Peers(1));
  write("messages", "peers_of_primary", Peers(2));
  return 0;
}
