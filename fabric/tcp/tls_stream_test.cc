// The server's end of a TLS stream against OpenSSL, which most clients of Redis
// use.
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <memory>
#include <string>

#include "fabric/tcp/test_certificates.h"
#include "fabric/tcp/tls.h"
#include "fabric/tcp/tls_credentials.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace whale::fabric::tcp::tls_stream_test {
namespace {

using testing::HasSubstr;

class TlsStreamTest : public testing::Test {
 protected:
  TlsStreamTest() {
    int ends[2];
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    server_ = context_->Accept(FileDescriptor(ends[0]), &no_limit_);
    socket_ = FileDescriptor(ends[1]);
    SSL_set_fd(client_, ends[1]);
    SSL_set_connect_state(client_);
  }
  ~TlsStreamTest() override {
    SSL_free(client_);
    SSL_CTX_free(client_context_);
    ERR_clear_error();
  }

  void UseCertificate() {
    const std::string text = tls_.certificate + tls_.key;
    BIO* const pem = BIO_new_mem_buf(text.c_str(), -1);
    X509* const own = PEM_read_bio_X509(pem, nullptr, nullptr, nullptr);
    EVP_PKEY* const key =
        PEM_read_bio_PrivateKey(pem, nullptr, nullptr, nullptr);
    EXPECT_EQ(SSL_use_cert_and_key(client_, own, key, nullptr, 1), 1);
    EVP_PKEY_free(key);
    X509_free(own);
    BIO_free(pem);
  }
  void Handshake() {
    for (int flight = 0; flight < 3; ++flight) {
      SSL_do_handshake(client_);
      EXPECT_EQ(AtServer(), "");
    }
  }
  void Open() {
    UseCertificate();
    Handshake();
    EXPECT_FALSE(is_over_) << server_->why_over();
  }

  // Both return all bytes that have arrived.
  std::string AtServer() {
    std::string all;
    for (Moved moved; !moved.is_blocked && !is_over_;) {
      char room[1000];
      moved = server_->Receive(std::as_writable_bytes(std::span(room)));
      all.append(room, moved.bytes);
      is_over_ = moved.is_over;
    }
    return all;
  }
  std::string AtClient() {
    std::string all;
    char room[1000];
    for (size_t bytes; SSL_read_ex(client_, room, sizeof(room), &bytes) == 1;) {
      all.append(room, bytes);
    }
    return all;
  }

  void ToServer(const std::string& text) {
    SSL_write(client_, text.data(), static_cast<int>(text.size()));
  }
  void ToServerUnencrypted(const std::string& text) {
    ASSERT_EQ(send(socket_.get(), text.data(), text.size(), 0),
              static_cast<ssize_t>(text.size()));
  }
  // Returns the rest that the stream does not take now.
  std::string ToClient(std::string text) {
    while (!text.empty()) {
      const iovec piece{text.data(), text.size()};
      const Moved moved = server_->Send(std::span(&piece, 1));
      if (moved.bytes == 0) break;
      text.erase(0, moved.bytes);
    }
    return text;
  }

  const TcpTls tls_ = MakeTestTls();
  const std::function<size_t(size_t)> no_limit_;
  const std::unique_ptr<TlsContext> context_ = *TlsContext::Create(tls_);
  std::unique_ptr<Stream> server_;
  bool is_over_ = false;
  FileDescriptor socket_;
  SSL_CTX* const client_context_ = SSL_CTX_new(TLS_method());
  SSL* const client_ = SSL_new(client_context_);
};

TEST(TlsCredentials, AreSharedOnlyIfAllTextsAreEqual) {
  const auto load = [](const TcpTls& pem) {
    Credentials credentials;
    LoadCredentials(pem, &credentials);
    return credentials;
  };
  const TcpTls own = MakeTestTls();
  const TcpTls other = MakeTestTls();
  Credentials first = load(own);
  ASSERT_NE(first, nullptr);
  for (const auto text : {&TcpTls::ca, &TcpTls::certificate, &TcpTls::key}) {
    TcpTls mixed = own;
    mixed.*text = other.*text;
    const Credentials loaded = load(mixed);
    EXPECT_NE(loaded, first);
    EXPECT_EQ(loaded != nullptr, text == &TcpTls::ca);
    EXPECT_EQ(load(own), first);
  }
  const Credentials::weak_type kept = first;
  first.reset();
  EXPECT_TRUE(kept.expired());
}

TEST_F(TlsStreamTest, ClientWithoutACertificateIsRefused) {
  Handshake();
  EXPECT_TRUE(is_over_);
  EXPECT_THAT(server_->why_over(), HasSubstr("Certificate is required"));
  is_over_ = false;
  ToServer("request");
  EXPECT_EQ(AtServer(), "");
  EXPECT_EQ(ToClient("secret"), "secret");
}

TEST_F(TlsStreamTest, OlderVersionIsRefused) {
  UseCertificate();
  SSL_set_max_proto_version(client_, TLS1_2_VERSION);
  Handshake();
  EXPECT_TRUE(is_over_);
}

TEST_F(TlsStreamTest, ClientMayBeginWithAGroupThatTheServerLacks) {
  ASSERT_EQ(SSL_set1_groups_list(client_, "X448:P-256"), 1);
  Open();
  ToServer("request");
  EXPECT_EQ(AtServer(), "request");
}

// They would keep a worker in one call for as long as they come.
TEST_F(TlsStreamTest, FloodOfIgnoredRecordsEndsAHandshake) {
  SSL_do_handshake(client_);
  std::string flood;
  for (int i = 0; i < 5000; ++i) flood.append("\x14\x03\x03\x00\x01\x01", 6);
  ToServerUnencrypted(flood);
  EXPECT_EQ(AtServer(), "");
  EXPECT_TRUE(is_over_);
}

TEST_F(TlsStreamTest, ForgedRecordEndsTheStreamAfterTheGenuineOnes) {
  Open();
  ToServer("before");
  ToServerUnencrypted(std::string("\x17\x03\x03\x00\x20", 5) +
                      std::string(32, 'x'));
  ToServer("after");
  EXPECT_EQ(AtServer(), "before");
  EXPECT_TRUE(is_over_);
}

TEST_F(TlsStreamTest, RecordsBehindANewKeyAreReadAtOnce) {
  Open();
  ToServer("old ");
  ASSERT_EQ(SSL_key_update(client_, SSL_KEY_UPDATE_NOT_REQUESTED), 1);
  ToServer("new");
  EXPECT_EQ(AtServer(), "old new");
}

TEST_F(TlsStreamTest, BlockedRecordArrivesOnceThoughTheKeyChanges) {
  Open();
  std::string text;
  for (int i = 0; i < 200'000; ++i) text += std::to_string(i);
  std::string rest = ToClient(text);
  ASSERT_FALSE(rest.empty());
  ASSERT_EQ(SSL_key_update(client_, SSL_KEY_UPDATE_REQUESTED), 1);
  ToServer("request");
  EXPECT_EQ(AtServer(), "request");
  std::string arrived;
  for (std::string part; !(part = AtClient()).empty(); rest = ToClient(rest)) {
    arrived += part;
  }
  EXPECT_TRUE(arrived == text) << arrived.size() << " of " << text.size();
}

TEST_F(TlsStreamTest, ClientThatAsksForShortRecordsGetsEveryByte) {
  ASSERT_EQ(SSL_set_tlsext_max_fragment_length(client_,
                                               TLSEXT_max_fragment_length_2048),
            1);
  Open();
  std::string text;
  for (int i = 0; i < 10'000; ++i) text += std::to_string(i);
  EXPECT_EQ(ToClient(text), "");
  EXPECT_TRUE(AtClient() == text);
}

TEST_F(TlsStreamTest, ClientThatHasEndedItsSendingGetsItsReply) {
  Open();
  ToServer("request");
  SSL_shutdown(client_);
  EXPECT_EQ(AtServer(), "request");
  EXPECT_TRUE(is_over_);
  EXPECT_EQ(ToClient("reply"), "");
  EXPECT_EQ(AtClient(), "reply");
}

}  // namespace
}  // namespace whale::fabric::tcp::tls_stream_test
