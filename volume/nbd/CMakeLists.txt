# The plugin that `whale volume serve` gives to nbdkit.
whale_module(whale_nbdkit_plugin FILE nbdkit-whale-plugin.so ENTRY plugin_init
  SOURCES disk.cc plugin.cc DEPS whale_volume_handover)
whale_library(whale_volume_nbd SOURCES listener.cc DEPS whale_common)
whale_test(nbdkit_abi_test SOURCES nbdkit_abi_test.cc)
