whale_test(sim_links_tests SOURCES disk_route_test.cc large_values_test.cc link_queues_test.cc marks_test.cc
  order_test.cc pacing_test.cc refill_test.cc relay_test.cc
  DEPS whale_sim_cluster SHARDS 4)
