whale_test(sim_applications_tests SOURCES copies_test.cc lock_test.cc watch_expiry_test.cc watch_resume_test.cc DEPS whale_sim_cluster)
