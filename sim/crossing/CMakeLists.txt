# All readers and writers against all events: whale_sim --crossing, --small-pools, --aged.
whale_library(whale_sim_crossing
  SOURCES admin.cc admin_healing.cc aged.cc events.cc judge.cc key_rows.cc ledger.cc list_rows.cc
          lock_row.cc mirror_row.cc row.cc run.cc scan_row.cc small_pools.cc stage.cc volume_row.cc watch_row.cc
  DEPS whale_sim_cluster whale_sim_volumes)
target_link_libraries(whale_sim_program PRIVATE whale_sim_crossing)
whale_test(sim_crossing_tests SOURCES ledger_test.cc small_pools_test.cc DEPS whale_sim_crossing)

if(WHALE_BUILD_TESTS AND NOT WHALE_PLANTED_BUGS)
  # Each event, and each pair.
  whale_sim_test(sim_crossing 0..131 sim --crossing)
  # The store and one pool are lost, and the other pools are full.
  whale_sim_test(sim_crossing_full_recovery 618033981003..618033981003 sim --crossing)
  whale_sim_test(sim_small_pools 1..4 sim --small-pools)
  whale_sim_test(sim_aged 1..4 sim --aged)
  whale_sim_test(sim_crossing_determinism 132..133 sim --crossing --check-determinism)
  whale_sim_test(sim_small_pools_all 5..300 long --small-pools)
endif()
