// What Whale's own libraries need of a whale::Client beyond its public calls.
//
// Thread-safety: as whale::Client.
#ifndef WHALE_CLIENT_SDK_INTERNALS_H_
#define WHALE_CLIENT_SDK_INTERNALS_H_

#include <memory>
#include <optional>

#include "client/base/read_sink.h"
#include "client/core/core.h"
#include "control/rpc/security.h"
#include "whale/client.h"

namespace whale {

class ClientInternals {
 public:
  // As Client::Connect. With a source, the client follows its token.
  static absl::StatusOr<std::unique_ptr<Client>> Connect(
      ClientOptions options,
      std::shared_ptr<control::TokenSource> token_source);
  static client::Core& CoreOf(Client& client);
  static Client::Impl& ImplOf(Client& client) { return *client.impl_; }
  // As GetAsync, with a sink in place of the callback: see Core::Get. The sink
  // is called inside Poll. A request brings at most 40 KiB, or one value within
  // its limit.
  static void GetInto(Client& client, std::string_view key,
                      client::ReadSink* sink, uint32_t index,
                      uint32_t max_value_bytes = 0);
  static void GetInto(Client& client, std::string_view key,
                      const ReadOptions& options, client::ReadSink* sink,
                      uint32_t index, uint32_t max_value_bytes = 0);
  // As HeadAsync, with the result of Core::Head.
  static void Head(Client& client, std::string_view key,
                   const ReadOptions& options, client::Done&& done);
  // As ListKeysAsync. With a result, `done` also gets the page that the server
  // has sent (client/base/key_list.h).
  using ListDone = absl::AnyInvocable<void(absl::StatusOr<ListResult>&& result,
                                           std::string_view page)>;
  static void ListKeys(Client& client, const ListOptions& options,
                       ListDone done);
  // Starts an operation that has no public call, by default with the client's
  // timeout. `done` runs inside Poll.
  static void Submit(Client& client, client::Operation operation,
                     client::Done&& done,
                     const std::optional<absl::Duration>& timeout = {});
  // The same for a page of a snapshot, and for a batch without a result that
  // the public calls could return.
  static void SubmitSnapshot(Client& client,
                             const client::SnapshotRequest& request,
                             client::Done&& done);
  static void SubmitBatch(Client& client, const client::BatchRequest& batch,
                          client::Done&& done);
  static bool UsesSockets(const Client& client);
  // For a caller that watches the descriptor, level-triggered, and has not
  // found it readable: the next Poll need not ask the kernel again.
  static void SkipNextLook(Client& client);
};

}  // namespace whale

#endif  // WHALE_CLIENT_SDK_INTERNALS_H_
