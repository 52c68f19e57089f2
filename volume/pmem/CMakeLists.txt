# `whale volume run`: a small library that is preloaded into the program, and the module
# that it loads. mirror.h says why there are two.
whale_library(whale_volume_pmem
  SOURCES flushed_lines.cc pool_contents.cc pool_download.cc pool_file.cc pool_header.cc pool_mark.cc
  DEPS whale_volume_handover)
set_target_properties(whale_volume_pmem PROPERTIES POSITION_INDEPENDENT_CODE ON)
whale_module(whale_pmem_mirror FILE pmem-mirror.so ENTRY whale_pmem_mirror
  SOURCES mirror.cc DEPS whale_volume_pmem)
whale_module(whale_pmem_preload FILE pmem-preload.so SOURCES preload.cc)
whale_test(volume_pmem_tests SOURCES flushed_lines_test.cc DEPS whale_volume_pmem)
