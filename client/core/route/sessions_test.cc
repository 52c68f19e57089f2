// Sessions, request numbers and their window.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "client/core/state/request_window.h"
#include "client/testing/core_fixture.h"

namespace whale::client::sessions_test {
namespace {

using ::testing::HasSubstr;
using wire::RequestType;
using wire::Result;

using SessionTest = CoreTest;

TEST_F(SessionTest, OpenedBeforeTheFirstWriteOfAShard) {
  answer_sessions_ = false;
  core_->OnMap(MakeMap(1, 1));
  auto a = Put("a", "1");
  auto b = Put("b", "2");
  EXPECT_TRUE(Take().empty());
  EXPECT_EQ(maps_.tickets_asked, 1);
  GiveTicket();
  const SentRequest open = TakeOne();
  EXPECT_EQ(open.header.type, RequestType::kOpenSession);
  EXPECT_EQ(open.header.session, kSession);
  Reply(open, Result::kOk);
  const std::vector<SentRequest> writes = Take();
  ASSERT_EQ(writes.size(), 2u);
  EXPECT_EQ(writes[0].header.request, 1u);
  EXPECT_EQ(writes[1].header.request, 2u);
}

TEST_F(SessionTest, ReadsNeedNone) {
  core_->OnMap(MakeMap(1, 1));
  GiveTicket();
  answer_sessions_ = false;
  auto get = Get("key");
  EXPECT_EQ(TakeOne().header.type, RequestType::kGet);
}

TEST_F(SessionTest, OpeningIsRetried) {
  answer_sessions_ = false;
  core_->OnMap(MakeMap(1, 1));
  GiveTicket();
  auto put = Put("key", "value");
  Reply(TakeOne(), Result::kUnavailable);
  const SentRequest again = TakeRetry();
  EXPECT_EQ(again.header.type, RequestType::kOpenSession);
  Reply(again, Result::kOk);
  Reply(TakeOne(), Result::kOk, 16);
  EXPECT_TRUE((*put)->status.ok());
}

TEST_F(SessionTest, LostSessionOfAWriteThatDidNotHappenIsReplaced) {
  Ready();
  auto put = Put("key", "value");
  Reply(TakeOne(), Result::kUnknownSession);
  EXPECT_FALSE(put->has_value());
  const SentRequest second = TakeOne();
  EXPECT_EQ(second.header.session, kSession + 1);
  EXPECT_EQ(second.header.request, 1u);
  Reply(second, Result::kOk, 64);
  EXPECT_TRUE((*put)->status.ok());
}

TEST_F(SessionTest, LostSessionOfAWriteInDoubtLeavesTheOutcomeUnknown) {
  Ready();
  auto put = Put("key", "value");
  Take();
  fabric_.Disconnect(1);
  Run();
  Reply(TakeRetry(), Result::kUnknownSession);
  ASSERT_TRUE(put->has_value());
  EXPECT_EQ((*put)->status.code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_THAT(std::string((*put)->status.message()),
              HasSubstr("outcome unknown"));
  EXPECT_TRUE(Take().empty());
}

TEST_F(SessionTest, KeptAliveWhenIdle) {
  Ready();
  answer_sessions_ = false;
  Take();
  int keep_alives = 0;
  for (int i = 0; i < 60; ++i) {
    Advance(kSecond);
    for (const SentRequest& request : Take()) {
      EXPECT_EQ(request.header.type, RequestType::kKeepAlive);
      EXPECT_EQ(request.header.session, kSession);
      Reply(request, Result::kOk);
      ++keep_alives;
    }
  }
  EXPECT_GE(keep_alives, 2);
  EXPECT_LE(keep_alives, 3);
}

TEST_F(SessionTest, KeepAliveOfALostSessionReplacesItBeforeTheNextWrite) {
  Ready();
  answer_sessions_ = false;
  Advance(30 * kSecond);
  const SentRequest keep_alive = TakeOne();
  Reply(keep_alive, Result::kUnknownSession);
  answer_sessions_ = true;
  auto put = Put("key", "value");
  EXPECT_EQ(TakeOne().header.session, kSession + 1);
}

// A blocking client, which does not step while time passes.
class PausedClientTest : public CoreTest {
 protected:
  PausedClientTest() {
    Ready();
    answer_sessions_ = false;
  }
};

TEST_F(PausedClientTest, WriteIsNotSentOnAConnectionThatHasEnded) {
  fabric_.Disconnect(1);
  fabric_.server(1).accepts = false;
  clock_.Advance(kSecond);
  auto put = Put("key", "value");
  Advance(5 * kSecond);
  ASSERT_TRUE(put->has_value());
  EXPECT_THAT(std::string((*put)->status.message()),
              HasSubstr("nothing happened"));
}

TEST_F(PausedClientTest, ShortPauseCostsNoRoundTrip) {
  clock_.Advance(4 * kSecond);
  auto put = Put("key", "value");
  EXPECT_EQ(TakeOne().header.type, RequestType::kPut);
}

TEST_F(PausedClientTest, WriteIsNotSentWithATicketThatMayHaveEnded) {
  renew_after_ns_ = kSecond / 2;
  GiveTicket();
  clock_.Advance(2 * kSecond);
  auto put = Put("key", "value");
  EXPECT_TRUE(Take().empty());
  core_->OnMapError(absl::UnavailableError("unreachable"));
  Run();
  EXPECT_EQ(TakeOne().header.type, RequestType::kKeepAlive);
}

TEST_F(PausedClientTest, WritesWaitInOrderUntilTheSessionIsConfirmed) {
  clock_.Advance(15 * kSecond);
  for (const char* key : {"a", "b"}) {
    core_->Submit({.type = OperationType::kPut, .key = key},
                  [](const OperationResult&) {});
  }
  auto put = Put("c", "value");
  const SentRequest question = TakeOne();
  EXPECT_EQ(question.header.type, RequestType::kKeepAlive);
  Reply(question, Result::kOk);
  std::string keys;
  uint64_t number = 1;  // of the write in Ready
  for (const SentRequest& write : Take()) {
    keys += write.key;
    EXPECT_EQ(write.header.session, kSession);
    EXPECT_GT(write.header.request, number);
    number = write.header.request;
  }
  EXPECT_EQ(keys, "abc");
}

// Nothing tells of the dead connection before the client uses it.
TEST_F(PausedClientTest, WriteSurvivesASilentRestartAndAnEndedSession) {
  clock_.Advance(100 * kSecond);
  auto put = Put("key", "value");
  Take();
  fabric_.Disconnect(1);
  for (int i = 0; i < 100 && !put->has_value(); ++i) {
    Advance(kMs);
    for (const SentRequest& request : Take()) {
      Reply(request,
            request.header.session == kSession ? Result::kUnknownSession
                                               : Result::kOk,
            64);
    }
  }
  ASSERT_TRUE(put->has_value());
  EXPECT_TRUE((*put)->status.ok()) << (*put)->status;
}

TEST_F(SessionTest, WriteInDoubtNamesEachRefusalInWords) {
  Ready();
  for (const auto& [result, words] :
       {std::pair{Result::kForbidden, "ticket has ended"},
        std::pair{Result::kInvalid, "malformed"}}) {
    auto put = Put("key", "value");
    Reply(TakeOne(), Result::kEpochEnded);
    Reply(TakeRetry(), result);
    ASSERT_TRUE(put->has_value());
    EXPECT_THAT(std::string((*put)->status.message()), HasSubstr(words));
  }
}

// The window must never be wider than the outcomes a server keeps.
TEST_F(SessionTest, NewestNumberStaysNearTheOldestUnanswered) {
  fabric_.AddServer(1, 101, 1000, kUuid);
  CoreOptions options;
  options.max_in_flight = 10'000;
  StartCore(options);
  fabric_.AddServer(1, 101, 1000, kUuid);
  Ready();
  for (int i = 0; i < 600; ++i) Put("key" + std::to_string(i), "v");
  std::vector<SentRequest> sent = Take();
  ASSERT_EQ(sent.size(), wire::kSessionWindow);
  // All but the oldest are answered: still nothing more may be sent.
  for (size_t i = 1; i < sent.size(); ++i) Reply(sent[i], Result::kOk, 16);
  EXPECT_TRUE(Take().empty());
  Reply(sent[0], Result::kOk, 16);
  sent = Take();
  ASSERT_EQ(sent.size(), 600 - wire::kSessionWindow);
  EXPECT_EQ(sent.front().header.request, 2 + wire::kSessionWindow);
  EXPECT_EQ(sent.front().header.session, kSession);
}

TEST_F(SessionTest, ServersMayForgetAWriteThatExpiredInDoubt) {
  fabric_.AddServer(1, 101, 1000, kUuid);
  Ready();
  auto lost = Put("lost", "v", 10 * kMs);
  TakeOne();
  Put("key", "v");
  const SentRequest before = TakeOne();
  EXPECT_EQ(before.header.unsettled, 1);
  Reply(before, Result::kOk, 16);
  Advance(20 * kMs);
  ASSERT_TRUE(lost->has_value());
  for (uint64_t i = 0; i < 2 * wire::kSessionWindow; ++i) {
    Put("key", "v");
    const SentRequest request = TakeOne();
    ASSERT_EQ(request.header.session, kSession);
    ASSERT_EQ(request.header.unsettled, 0);
    Reply(request, Result::kOk, 16);
  }
}

// A server refuses a request that it may forget as one of an unknown session.
TEST_F(SessionTest, LateRefusalOfAnExpiredWriteKeepsTheSession) {
  Ready();
  auto lost = Put("lost", "v", 10 * kMs);
  const SentRequest late = TakeOne();
  Advance(20 * kMs);
  Reply(late, Result::kUnknownSession);
  EXPECT_EQ((*lost)->status.code(), absl::StatusCode::kDeadlineExceeded);
  Put("key", "v");
  EXPECT_EQ(TakeOne().header.session, kSession);
}

TEST_F(SessionTest, AtMostMaxInFlightWritesPerShard) {
  CoreOptions options;
  options.max_in_flight = 2;
  StartCore(options);
  Ready();
  auto a = Put("a", "1");
  auto b = Put("b", "2");
  auto c = Put("c", "3");
  const std::vector<SentRequest> sent = Take();
  ASSERT_EQ(sent.size(), 2u);
  Reply(sent[0], Result::kOk, 16);
  EXPECT_EQ(TakeOne().key, "c");
}

TEST(RequestWindowTest, FullAtItsBound) {
  RequestWindow window;
  for (uint64_t i = 1; i <= wire::kSessionWindow; ++i) {
    ASSERT_FALSE(window.full());
    EXPECT_EQ(window.Take(), i);
  }
  EXPECT_TRUE(window.full());
  window.Settle(2);
  EXPECT_TRUE(window.full());
  window.Settle(1);  // moves past 2 as well
  EXPECT_EQ(window.Take(), wire::kSessionWindow + 1);
  EXPECT_EQ(window.Take(), wire::kSessionWindow + 2);
  EXPECT_TRUE(window.full());
}

// A server that was cut off still takes the old ticket.
TEST_F(SessionTest, SessionThatOpensDuringAnOverdueRenewalTakesNoWrite) {
  core_->OnMap(MakeMap(1, 1));
  GiveTicket();
  const auto get = Get("key");
  Reply(TakeOne(), Result::kNotFound);
  clock_.Advance(3 * kRenewAfterNs);
  const auto put = Put("key", "value");
  answer_sessions_ = false;
  const SentRequest open = TakeOne();
  ASSERT_EQ(open.header.type, RequestType::kOpenSession);
  Reply(open, Result::kOk);
  ASSERT_TRUE(Take().empty());
  answer_sessions_ = true;
  GiveTicket(kClient + 1);
  const SentRequest sent = TakeRetry();
  EXPECT_EQ(wire::ClientOf(sent.header.session), kClient + 1);
  Reply(sent, Result::kOk, 16);
  ASSERT_TRUE(put->has_value());
  EXPECT_TRUE((*put)->status.ok());
}

}  // namespace
}  // namespace whale::client::sessions_test
