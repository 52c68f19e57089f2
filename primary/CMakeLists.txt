whale_library(whale_primary
  SOURCES committer.cc eviction.cc new_value.cc note_budget.cc ordering.cc ordering_batch.cc ordering_split.cc parsed_batch.cc
          route_choice.cc write_gate.cc
  DEPS whale_chain whale_metadata_mcast whale_replica whale_logstore whale_fabric whale_common)
whale_test(primary_tests SOURCES committer_test.cc eviction_test.cc ordering_batch_test.cc ordering_test.cc plain_put_test.cc
  route_choice_test.cc write_gate_test.cc DEPS whale_primary)
