// Heads, whose values a server cuts if they are longer than a head.
#include <memory>
#include <string>
#include <vector>

#include "client/testing/core_fixture.h"
#include "proto/get_bundle.h"

namespace whale::client::heads_test {
namespace {

using wire::Result;
using Entry = wire::BundleEntry;

std::string Bytes(const Entry& entry) {
  return {reinterpret_cast<const char*>(&entry), sizeof(entry)};
}

class HeadsTest : public CoreTest {
 protected:
  HeadsTest() { Ready(); }

  std::shared_ptr<Outcome> Head(std::string_view key) {
    auto outcome = std::make_shared<Outcome>();
    core_->Head(key, {}, [outcome](OperationResult&& got) { *outcome = got; });
    return outcome;
  }
  void ReplyWithLength(const SentRequest& request, Result result,
                       uint32_t length, std::string_view body = {}) {
    fabric_.Reply(request,
                  {.result = result,
                   .value_bytes = length,
                   .epoch = request.header.epoch,
                   .version = 16},
                  body);
    Run();
  }
  // "12345678+92", or the error.
  static std::string Text(const std::shared_ptr<Outcome>& outcome) {
    if (!outcome->has_value()) return "waits";
    const OperationResult& head = **outcome;
    if (!head.status.ok()) return absl::StatusCodeToString(head.status.code());
    return head.value + "+" + std::to_string(head.omitted_bytes);
  }
};

TEST_F(HeadsTest, CutValueTellsItsLengthAndLeavesNoTrace) {
  const auto head = Head("key");
  Run();
  const SentRequest request = TakeOne();
  EXPECT_EQ(request.header.flags, wire::kHeadOnly);
  ReplyWithLength(request, Result::kOk, 4'000'000, "12345678");
  EXPECT_EQ(Text(head), "12345678+3999992");
  const auto next = Head("short");
  Run();
  ReplyWithLength(TakeOne(), Result::kOk, 2, "ab");
  EXPECT_EQ(Text(next), "ab+0");
}

TEST_F(HeadsTest, BundleMayHaveCutAndWholeValues) {
  const std::vector heads = {Head("cut"), Head("whole"), Head("absent")};
  Run();
  const SentRequest request = TakeOne();
  EXPECT_EQ(request.header.flags, wire::kHeadOnly | wire::kBundled);
  Reply(request, Result::kOk, 0,
        Bytes({.value_bytes = 100, .kind = Entry::kCut}) + "12345678" +
            Bytes({.value_bytes = 8, .kind = Entry::kFound}) + "abcdefgh" +
            Bytes({.kind = Entry::kAbsent}));
  EXPECT_EQ(Text(heads[0]), "12345678+92");
  EXPECT_EQ(Text(heads[1]), "abcdefgh+0");
  EXPECT_EQ(Text(heads[2]), "NOT_FOUND");
}

TEST_F(HeadsTest, GetTakesNoCutValue) {
  const auto get = Get("key");
  Run();
  const SentRequest request = TakeOne();
  ReplyWithLength(request, Result::kOk, 100, "12345678");
  EXPECT_EQ(Text(get), "waits");
  EXPECT_EQ(fabric_.closed, std::vector{request.connection});
}

TEST_F(HeadsTest, CancelEndsAHeadThatIsNotSentYet) {
  std::shared_ptr<Outcome> head;
  core_->OnBehalfOf({this}, [&] { head = Head("key"); });
  EXPECT_EQ(core_->in_flight(), 1u);
  EXPECT_LE(core_->NextDeadlineNs(), clock_.NowNs());
  core_->Cancel(this);
  Run();
  EXPECT_EQ(Text(head), "CANCELLED");
}

}  // namespace
}  // namespace whale::client::heads_test
