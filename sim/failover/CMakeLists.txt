whale_test(sim_failover_tests
  SOURCES gone_test.cc load_test.cc peer_leases_test.cc sick_test.cc slow_coordinator_test.cc successor_test.cc suspicion_seeds_test.cc
  DEPS whale_sim_cluster SHARDS 4)
