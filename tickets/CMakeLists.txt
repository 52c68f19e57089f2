find_package(GnuTLS REQUIRED)
whale_library(whale_tickets SOURCES keys.cc ticket.cc
  DEPS whale_proto whale_common GnuTLS::GnuTLS absl::status absl::statusor absl::strings)
whale_test(ticket_test SOURCES ticket_test.cc DEPS whale_tickets)
