# Link-time optimization of the data path, with GCC.
#
# Its libraries contain only GCC's intermediate code, from which the programs in
# whale_link_time_programs generate their own machine code. That takes minutes for each. So all
# other programs, modules and the installed SDK share machine code that is derived from each
# library once, and only if one of them is built.
set(whale_link_time_libraries
  whale_chain whale_client whale_client_core whale_common whale_fabric whale_gateway
  whale_gateway_commands whale_logstore whale_metadata_mcast whale_node whale_pmem whale_primary
  whale_replica)
set(whale_link_time_programs whale whale_one_process)
# Gold would miss libgcc's __cpu_features2. GCC 12 would warn of copies within std::string
# that cannot happen. Fewer garbage collections save time.
set(whale_link_time_flags -flto=auto -fuse-ld=bfd -Wno-stringop-overflow -Wno-stringop-overread
  --param=ggc-min-heapsize=524288)
set(whale_machine_code ${PROJECT_BINARY_DIR}/machine_code)

function(whale_derive_machine_code library)
  set(object ${whale_machine_code}/${library}.o)
  set(archive ${whale_machine_code}/lib${library}.a)
  add_custom_command(OUTPUT ${object} ${archive}
    COMMAND ${CMAKE_CXX_LINKER_LAUNCHER} ${CMAKE_CXX_COMPILER} -r -nostdlib ${whale_link_time_flags}
      -flto-partition=one -flinker-output=nolto-rel -Wl,--whole-archive $<TARGET_FILE:${library}>
      -o ${object}
    COMMAND ${CMAKE_AR} rcs ${archive} ${object}
    DEPENDS ${library} VERBATIM)
  add_custom_target(${library}_machine_code DEPENDS ${object})
endfunction()

# The linker keeps the first copy of an inline function. That must be the data path's, not a
# less optimized one or clang's, which GCC cannot combine with its own. Link options come
# before all other input.
function(whale_link_data_path_first target)
  set(linked)
  whale_link_closure(${target} linked)
  if(target IN_LIST whale_link_time_programs)
    target_link_options(${target} PRIVATE ${whale_link_time_flags})
  else()
    target_link_options(${target} PRIVATE -fno-lto)
    # GoogleMock leaves members of std::string to libstdc++. If that came last, the linker
    # would look for them in the intermediate code.
    get_target_property(type ${target} TYPE)
    if(type STREQUAL EXECUTABLE AND whale_common IN_LIST linked)
      target_link_options(${target} PRIVATE -lstdc++)
    endif()
  endif()
  foreach(library IN LISTS whale_link_time_libraries)
    if(NOT library IN_LIST linked)
      continue()
    elseif(target IN_LIST whale_link_time_programs)
      whale_link_first(${target} $<TARGET_FILE:${library}>)
    else()
      # It defines all symbols of the library, so the linker takes nothing from that.
      whale_link_first(${target} ${whale_machine_code}/lib${library}.a)
      set_property(TARGET ${target} APPEND PROPERTY LINK_DEPENDS ${whale_machine_code}/lib${library}.a)
      add_dependencies(${target} ${library}_machine_code)
    endif()
  endforeach()
endfunction()

function(whale_optimize_at_link_time)
  file(MAKE_DIRECTORY ${whale_machine_code})
  set(installed)
  whale_link_closure(whale_client installed)
  foreach(library IN LISTS whale_link_time_libraries)
    target_compile_options(${library} PRIVATE -flto -fno-fat-lto-objects)
    whale_derive_machine_code(${library})
    if(PROJECT_IS_TOP_LEVEL AND library IN_LIST installed)
      # No other compiler could link the intermediate code. CMake would keep a file of
      # nearly the same age, so that is removed first.
      install(CODE "
        set(archive \"${CMAKE_INSTALL_LIBDIR}/lib${library}.a\")
        cmake_path(ABSOLUTE_PATH archive BASE_DIRECTORY \"\${CMAKE_INSTALL_PREFIX}\")
        file(REMOVE \"\$ENV{DESTDIR}\${archive}\")")
      install(FILES ${whale_machine_code}/lib${library}.a DESTINATION ${CMAKE_INSTALL_LIBDIR})
    endif()
  endforeach()
  whale_compiled_targets(targets ${PROJECT_SOURCE_DIR})
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    if(type MATCHES "EXECUTABLE|MODULE|SHARED")
      whale_link_data_path_first(${target})
    endif()
  endforeach()
endfunction()

cmake_language(DEFER CALL whale_optimize_at_link_time)
