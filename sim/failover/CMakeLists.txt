whale_test(sim_failover_tests SOURCES load_test.cc peer_leases_test.cc successor_test.cc
  DEPS whale_sim_cluster SHARDS 2)
