# What is compiled together, and how much it is optimized. Most of a small file's time goes into
# headers and templates that its neighbours have, too. So each target is compiled as one file
# per level:
#
#   hot    runs per request or per byte     -O2
#   warm   runs per report, or per key of a tool     -O1 with little inlining
#   cold   runs per command, or is a test   -O0, in 0.4 of the time of -O1

# The first line that matches the path of a source decides. Other sources are hot.
set(whale_levels
  "hot   ^daemon/(placement|snapshot|turn_times|worker_loop)\\.cc"
  "warm  ^control/core/testing/(invariants|output_digest)\\.cc"
  "cold  _tests?\\.cc|(^|/)(tests|testing|example|conformance)/|/test_|^fabric/hostile|^sim/.*_main"
  "cold  ^sim/recovery/|^control/(coordinator|store|rpc)/|^daemon/"
  "warm  ^control/|^whale/proto/control\\.pb|^sim/(crossing|volumes)/"
  "cold  \\.pb\\.cc"
  "cold  ^bench/(hosts/|mirror/results|verify/findings|ycsb/(core_|propert|report|result_|team))"
  "cold  ^bench/replication/(flags|json|main|processes)|^bench/deployed/driver/main"
  "cold  ^volume/(nbd/listener|vm/(arguments|monitor_log|qemu|qmp|run|trial))"
  "hot   ^tools/(records/|output|progress|commands/persist_)"
  "warm  ^tools/(format3|pool|volume)/|^tools/load/(loader|redis_conn|redis_scan|source|volume)"
  "warm  ^tools/backup/(cluster_target|earlier|entry_file|refill\\.|shard_|skipping|volume_)"
  "warm  ^tools/commands/(dump_|key_selection|list|scan|usage|watch)"
  "cold  ^tools/")
set(whale_hot_flags "")
set(whale_warm_flags -O1)
set(whale_cold_flags -O0)
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND NOT WHALE_SANITIZE)
  list(APPEND whale_warm_flags -mllvm -inline-threshold=15 -mllvm -inlinehint-threshold=15)
endif()
if(WHALE_SANITIZE MATCHES thread)
  # These builds run each test about once, so compiling takes longer than running.
  list(TRANSFORM whale_levels REPLACE "^[a-z]+ +(.*)" "cold \\1")
  list(APPEND whale_levels "hot ^fabric/" "cold .")
elseif(WHALE_SANITIZE)
  list(PREPEND whale_levels "cold ^(bench|daemon|gateway|tools|volume|fabric/verbs|sim/crossing|sim/volumes)/")
elseif(NOT PROJECT_IS_TOP_LEVEL OR NOT CMAKE_BUILD_TYPE STREQUAL Release OR WHALE_FUZZ OR WHALE_COVERAGE)
  set(whale_levels)
endif()

# whale_library makes these libraries parts of one. In the server, the compiler then inlines
# across directories. The SDK's libraries are installed by their names, and stay apart.
function(whale_merge whole)
  foreach(part IN LISTS ARGN)
    set(whale_${part}_is_part_of whale_${whole} PARENT_SCOPE)
  endforeach()
endfunction()
if(WHALE_UNITY AND NOT WHALE_FUZZ AND NOT WHALE_SANITIZE MATCHES thread)
  whale_merge(node pmem logstore replica metadata_mcast chain primary)
  whale_merge(gateway collection gateway_commands)
  whale_merge(daemon control_store control_coordinator)
  whale_merge(tools tools_records tools_options tools_stored commands bulk_commands stream_commands
    volume_use_commands volume_nbd vm vm_parts bench_cluster bench_mirror)
  whale_merge(sim_crossing sim_volumes)
endif()

function(whale_level_of path result)
  set(${result} hot PARENT_SCOPE)
  foreach(line IN LISTS whale_levels)
    string(REGEX MATCH "^([a-z]+) +(.*)" _ "${line}")
    set(level ${CMAKE_MATCH_1})
    if(path MATCHES "${CMAKE_MATCH_2}")
      set(${result} ${level} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# Replaces the sources of `target` by TARGET.LEVEL.cc. Generated ones stay files of their own.
function(whale_make_units target)
  get_target_property(directory ${target} SOURCE_DIR)
  get_target_property(sources ${target} SOURCES)
  set(units)
  foreach(source IN LISTS sources)
    cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${directory} NORMALIZE)
    cmake_path(IS_PREFIX PROJECT_BINARY_DIR ${source} is_generated)
    if(is_generated)
      file(RELATIVE_PATH path ${PROJECT_BINARY_DIR} ${source})
    else()
      file(RELATIVE_PATH path ${PROJECT_SOURCE_DIR} ${source})
    endif()
    whale_level_of(${path} level)
    if(WHALE_UNITY AND NOT is_generated AND source MATCHES "\\.cc$")
      string(APPEND text_${level} "#include \"${path}\"\n")
      set(source ${PROJECT_BINARY_DIR}/units/${target}.${level}.cc)
    endif()
    set_property(SOURCE ${source} TARGET_DIRECTORY ${target} PROPERTY COMPILE_OPTIONS ${whale_${level}_flags})
    list(APPEND units ${source})
  endforeach()
  foreach(level hot warm cold)
    if(text_${level})
      file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/units/${target}.${level}.cc CONTENT "${text_${level}}" @ONLY)
    endif()
  endforeach()
  list(REMOVE_DUPLICATES units)
  set_property(TARGET ${target} PROPERTY SOURCES ${units})
endfunction()

# The linker keeps the first copy of each template, and link options come before all other input.
# bench/instructions.sh fails if hot code calls cold copies.
function(whale_link_hot_first program libraries)
  foreach(level hot warm)
    foreach(library IN LISTS libraries)
      get_target_property(type ${library} TYPE)
      if(type STREQUAL STATIC_LIBRARY)
        target_link_options(${program} PRIVATE "$<FILTER:$<TARGET_OBJECTS:${library}>,INCLUDE,[.]${level}[.]cc>")
      endif()
    endforeach()
  endforeach()
endfunction()

function(whale_arrange_targets)
  whale_compiled_targets(targets ${PROJECT_SOURCE_DIR})
  foreach(target IN LISTS targets)
    whale_make_units(${target})
    get_target_property(type ${target} TYPE)
    set(libraries)
    whale_link_closure(${target} libraries)
    if(whale_levels AND type MATCHES "EXECUTABLE|MODULE")
      whale_link_hot_first(${target} "${libraries}")
    endif()
    # The others are preloaded or must need no C++ library.
    if(COMMAND whale_use_precompiled AND whale_common IN_LIST libraries)
      whale_use_precompiled(${target})
    endif()
    # Enough to guide a fuzzer, and cheap enough for tests to share the libraries.
    if(whale_fuzzers_share_build AND (type STREQUAL STATIC_LIBRARY OR target MATCHES "_fuzz$"))
      target_compile_options(${target} PRIVATE -fsanitize-coverage=inline-8bit-counters,pc-table)
    endif()
  endforeach()
endfunction()
cmake_language(DEFER CALL whale_arrange_targets)
