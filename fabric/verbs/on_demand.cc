#include "fabric/verbs/on_demand.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "common/status_macros.h"
#include "fabric/shared_memory.h"
#include "fabric/verbs/handles.h"
#include "fabric/verbs/self_pair.h"

namespace whale::fabric::verbs {
namespace {

constexpr size_t kPageBytes = 4096;
constexpr uint32_t kTriedBytes = 48;

bool HasOnDemandPaging(ibv_context* context) {
  ibv_device_attr_ex attributes = {};
  if (ibv_query_device_ex(context, nullptr, &attributes) != 0) return false;
  constexpr uint32_t kNeeded = IBV_ODP_SUPPORT_WRITE | IBV_ODP_SUPPORT_READ;
  return (attributes.odp_caps.general_caps & IBV_ODP_SUPPORT) != 0 &&
         (attributes.odp_caps.per_transport_caps.rc_odp_caps & kNeeded) ==
             kNeeded;
}

absl::Status Try(ibv_context* context, const QueuePairConfig& config,
                 const VerbsOptions& options) {
  WHALE_ASSIGN_OR_RETURN(const SharedMemory memory,
                         SharedMemory::CreatePrivate(3 * kPageBytes));
  std::byte* const from = memory.data();
  std::byte* const pages = from + kPageBytes;
  const MemoryHandle local(
      ibv_reg_mr(config.domain, from, kPageBytes, IBV_ACCESS_LOCAL_WRITE));
  const MemoryHandle remote(ibv_reg_mr(
      config.domain, pages, 2 * kPageBytes,
      IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_ON_DEMAND));
  if (local == nullptr || remote == nullptr) return VerbsError("memory", errno);
  WHALE_ASSIGN_OR_RETURN(SelfPair self,
                         SelfPair::Connect(context, config, options));
  for (uint32_t i = 0; i < kTriedBytes; ++i) from[i] = std::byte(i + 1);
  std::byte* const to = pages + kPageBytes - kTriedBytes / 3;
  const ibv_sge piece = {.addr = reinterpret_cast<uint64_t>(from),
                         .length = kTriedBytes,
                         .lkey = local->lkey};
  WHALE_ASSIGN_OR_RETURN(const ibv_wc_status status,
                         self.Do(IBV_WR_RDMA_WRITE, piece, to, remote->rkey));
  if (status != IBV_WC_SUCCESS)
    return absl::InternalError(ibv_wc_status_str(status));
  return std::memcmp(from, to, kTriedBytes) == 0
             ? absl::OkStatus()
             : absl::DataLossError("it writes to the wrong places");
}

}  // namespace

absl::Status TryOnDemandPaging(ibv_context* context,
                               const QueuePairConfig& config,
                               const VerbsOptions& options) {
  if (!HasOnDemandPaging(context)) {
    return absl::UnimplementedError("the adapter has no on-demand paging");
  }
  const absl::Status tried = Try(context, config, options);
  if (tried.ok()) return tried;
  return absl::UnimplementedError(absl::StrCat(
      "the adapter's on-demand paging is broken (", tried.message(), ")"));
}

absl::Status PrefetchPages(const ibv_mr& region, bool is_writable) {
  constexpr size_t kStepBytes = size_t{1} << 30;  // a length has 32 bits
  for (size_t at = 0; at < region.length; at += kStepBytes) {
    ibv_sge range = {.addr = reinterpret_cast<uint64_t>(region.addr) + at,
                     .length = static_cast<uint32_t>(
                         std::min(kStepBytes, region.length - at)),
                     .lkey = region.lkey};
    const int error =
        ibv_advise_mr(region.pd,
                      is_writable ? IBV_ADVISE_MR_ADVICE_PREFETCH_WRITE
                                  : IBV_ADVISE_MR_ADVICE_PREFETCH,
                      IBV_ADVISE_MR_FLAG_FLUSH, &range, 1);
    if (error != 0) return VerbsError("prefetch pages", error);
  }
  return absl::OkStatus();
}

}  // namespace whale::fabric::verbs
