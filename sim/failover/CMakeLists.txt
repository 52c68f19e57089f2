whale_test(sim_failover_tests SOURCES peer_leases_test.cc successor_test.cc
  DEPS whale_sim_cluster SHARDS 2)
