find_package(GnuTLS REQUIRED)
whale_library(whale_tickets SOURCES keys.cc ticket.cc
  DEPS whale_proto whale_common GnuTLS::GnuTLS absl::status absl::statusor absl::strings)
whale_test(ticket_test SOURCES ticket_test.cc DEPS whale_tickets)
if(WHALE_BUILD_TESTS)
  set_tests_properties(ticket_test PROPERTIES ENVIRONMENT GNUTLS_NO_IMPLICIT_INIT=1)
endif()
