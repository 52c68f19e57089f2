# Clang's precompiled system headers, which take most of a file's time otherwise.

# whale_precompile(NAME COMPILER FLAG...): clang refuses a header that was made with
# other such flags, so its users get them, too.
#
# The header is made without ccache, because it contains absolute paths. For the
# same reason, ccache hashes its preprocessed text (NAME.pch.sum) instead of itself.
function(whale_precompile name compiler)
  string(TOUPPER ${CMAKE_BUILD_TYPE} type)
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${type}}")
  set(header ${PROJECT_SOURCE_DIR}/cmake/precompiled.h)
  set(pch ${PROJECT_BINARY_DIR}/${name}.pch)
  set(compile ${compiler} -std=c++20 ${flags} ${whale_sanitizer_flags} ${ARGN} -x c++-header ${header})
  # An upgraded package has headers with old dates, which clang notices and Ninja does not.
  file(GLOB packages /var/lib/dpkg/status)
  add_custom_command(OUTPUT ${pch} ${pch}.sum
    COMMAND ${compile} -fpch-instantiate-templates -MD -MF ${pch}.d -o ${pch}
    COMMAND ${compile} -E -P -o ${pch}.sum
    DEPENDS ${header} ${packages} DEPFILE ${pch}.d VERBATIM)
  add_custom_target(whale_precompiled_${name} DEPENDS ${pch})
  set(whale_precompiled_${name}_flags ${ARGN} "SHELL:-include-pch '${pch}'" PARENT_SCOPE)
endfunction()

function(whale_use_precompiled target name)
  foreach(flag IN LISTS whale_precompiled_${name}_flags)
    target_compile_options(${target} PRIVATE "$<$<COMPILE_LANGUAGE:CXX>:${flag}>")
  endforeach()
  add_dependencies(${target} whale_precompiled_${name})
endfunction()

if(CCACHE)
  list(TRANSFORM CMAKE_CXX_COMPILER_LAUNCHER APPEND ,pch_defines,time_macros REGEX SLOPPINESS)
  # Clang is faster with its heap in huge pages.
  list(INSERT CMAKE_CXX_COMPILER_LAUNCHER 3 CCACHE_DEPEND=true CCACHE_PCH_EXTSUM=true
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
endif()
