#include "fabric/tcp/tls_transport.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <functional>
#include <string>
#include <string_view>

namespace whale::fabric::tcp::tls_transport_test {
namespace {

std::unique_ptr<Stream> SocketWith(std::string_view bytes) {
  static const std::function<size_t(size_t)> kNoLimit;
  std::array<int, 2> ends{};
  EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  const FileDescriptor sender(ends[0]);
  EXPECT_EQ(send(sender.get(), bytes.data(), bytes.size(), 0),
            std::ssize(bytes));
  return MakePlainStream(FileDescriptor(ends[1]), &kNoLimit);
}

std::string ReadTwo(TlsTransport& transport) {
  std::string bytes(2, '\0');
  transport.BeginReads();
  bytes.resize(transport.Read(std::as_writable_bytes(std::span(bytes))).bytes);
  transport.EndReads();
  return bytes;
}

TEST(TlsTransport, UnreadBytesSurviveTheReadsOfAnotherTransport) {
  TlsTransport letters(SocketWith("abcde"));
  TlsTransport digits(SocketWith("12345"));
  std::string all;
  for (int i = 0; i < 3; ++i) {
    all += ReadTwo(letters);
    all += ReadTwo(digits);
  }
  EXPECT_EQ(all, "ab12cd34e5");
}

}  // namespace
}  // namespace whale::fabric::tcp::tls_transport_test
