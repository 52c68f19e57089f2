# Makes the release build with GCC quick. The data path keeps -O2. Code that runs
# once per command or report gets -O1, and tests -O0. Most of their time goes into
# system headers, so these are precompiled for each of the two.
set(whale_cold_directories "^(control|daemon|proto|tools)(/|$)")
# Loads and dumps spend their time there.
set(whale_warm_libraries whale_tools_records)

# GCC takes NAME.h.gch in the place of NAME.h if the flags fit, and else reads the
# text. The result has addresses, so ccache hashes the text (NAME.h.gch.sum).
function(whale_precompile name)
  set(header ${PROJECT_BINARY_DIR}/precompiled/${name}.h)
  configure_file(${PROJECT_SOURCE_DIR}/cmake/precompiled.h ${header} COPYONLY)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_RELEASE}")
  set(compile ${CMAKE_CXX_COMPILER} -std=c++20 ${flags} -fno-omit-frame-pointer
    -ffile-prefix-map=${PROJECT_SOURCE_DIR}/= ${ARGN} -x c++-header ${header})
  add_custom_command(OUTPUT ${header}.gch ${header}.gch.sum
    COMMAND ${compile} -MD -MF ${header}.d -o ${header}.gch
    COMMAND ${compile} -E -P -o ${header}.gch.sum
    DEPENDS ${header} DEPFILE ${header}.d VERBATIM)
  add_custom_target(whale_precompiled_${name} DEPENDS ${header}.gch)
  set(whale_precompiled_${name}_flags ${ARGN} -fpch-preprocess "SHELL:-include '${header}'" PARENT_SCOPE)
endfunction()

function(whale_use_precompiled target name)
  foreach(flag IN LISTS whale_precompiled_${name}_flags)
    target_compile_options(${target} PRIVATE "$<$<COMPILE_LANGUAGE:CXX>:${flag}>")
  endforeach()
  add_dependencies(${target} whale_precompiled_${name})
endfunction()

function(whale_tune_release)
  whale_compiled_targets(targets ${PROJECT_SOURCE_DIR})
  foreach(target IN LISTS targets)
    get_target_property(directory ${target} SOURCE_DIR)
    file(RELATIVE_PATH directory ${PROJECT_SOURCE_DIR} ${directory})
    get_target_property(libraries ${target} LINK_LIBRARIES)
    # Libraries of the SDK hide their symbols, which the header's would not be.
    get_target_property(visibility ${target} CXX_VISIBILITY_PRESET)
    if(libraries MATCHES "whale_test_main|GTest::" AND NOT visibility)
      whale_use_precompiled(${target} tests)
    elseif(NOT directory MATCHES ${whale_cold_directories} OR target IN_LIST whale_warm_libraries)
      continue()
    elseif(visibility)
      target_compile_options(${target} PRIVATE -O1)
    else()
      whale_use_precompiled(${target} cold)
    endif()
  endforeach()
endfunction()

whale_let_ccache_use_precompiled_headers()
whale_precompile(cold -O1 -fPIC -DNOMINMAX)
if(WHALE_BUILD_TESTS)
  whale_precompile(tests -O0 -fPIC -DNOMINMAX -DGTEST_HAS_PTHREAD=1)
endif()
cmake_language(DEFER CALL whale_tune_release)
