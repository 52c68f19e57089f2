# What the modules in other programs share.
whale_library(whale_volume_handover SOURCES handover.cc retrier.cc DEPS whale_volume whale_common)
set_target_properties(whale_volume_handover PROPERTIES POSITION_INDEPENDENT_CODE ON)
whale_test(volume_handover_test SOURCES handover_test.cc DEPS whale_volume_handover)
