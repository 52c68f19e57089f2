whale_library(whale_common
  SOURCES adaptive_spin.cc address.cc check.cc child_process.cc crc32c.cc guardian.cc huge_pages.cc input_file.cc mappable.cc memory_loss.cc
          own_program.cc printable.cc replacement_file.cc socket_address.cc unit_text.cc version.cc write_all.cc
  DEPS absl::time absl::status absl::statusor absl::str_format absl::strings)
whale_test(common_tests
  SOURCES adaptive_spin_test.cc address_test.cc child_process_test.cc clock_test.cc cluster_clock_test.cc crc32c_test.cc files_test.cc hash_range_test.cc huge_pages_test.cc
          mappable_test.cc memory_loss_test.cc printable_test.cc range_allocator_test.cc rare_branch_test.cc spin_budget_test.cc stage_costs_test.cc unit_text_test.cc version_test.cc
  DEPS whale_common)
