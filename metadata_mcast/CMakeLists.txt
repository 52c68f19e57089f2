whale_library(whale_metadata_mcast
  SOURCES announcer.cc commit_tracker.cc delivery_sender.cc
  DEPS whale_replica whale_logstore whale_fabric whale_common absl::flat_hash_map)
whale_test(metadata_mcast_tests
  SOURCES commit_tracker_test.cc delivery_rule_test.cc delivery_sender_test.cc delivery_test.cc
  DEPS whale_metadata_mcast)
