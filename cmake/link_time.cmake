# Link-time optimization of the data path, with GCC. Its libraries get both
# machine code and GCC's intermediate code. Only the programs in
# whale_link_time_programs link the latter, which takes half a minute each.
set(whale_link_time_libraries
  whale_chain whale_client whale_client_core whale_common whale_fabric whale_gateway
  whale_gateway_commands whale_logstore whale_metadata_mcast whale_node whale_pmem whale_primary
  whale_replica)
set(whale_link_time_programs whale whale_one_process)

function(whale_optimize_at_link_time)
  foreach(library IN LISTS whale_link_time_libraries)
    target_compile_options(${library} PRIVATE -flto -ffat-lto-objects)
  endforeach()
  foreach(program IN LISTS whale_link_time_programs)
    if(TARGET ${program})
      set_target_properties(${program} PROPERTIES WHALE_LINK_TIME ON)
      # Gold would miss libgcc's __cpu_features2. GCC 12 would warn of copies within
      # std::string that cannot happen.
      target_link_options(${program} PRIVATE -flto=auto -fuse-ld=bfd
        -Wno-stringop-overflow -Wno-stringop-overread)
      # The linker keeps the first copy of an inline function. That must be the data
      # path's, not a less optimized one or clang's, which GCC cannot combine with its own.
      set(linked)
      whale_link_closure(${program} linked)
      foreach(library IN LISTS whale_link_time_libraries)
        if(library IN_LIST linked)
          target_link_options(${program} PRIVATE
            -Wl,--whole-archive,$<TARGET_FILE:${library}>,--no-whole-archive)
        endif()
      endforeach()
    endif()
  endforeach()
  # Another version of GCC would refuse to link the SDK.
  list(JOIN whale_link_time_libraries " " libraries)
  install(CODE "
    foreach(library ${libraries})
      set(archive \"${CMAKE_INSTALL_LIBDIR}/lib\${library}.a\")
      cmake_path(ABSOLUTE_PATH archive BASE_DIRECTORY \"\${CMAKE_INSTALL_PREFIX}\")
      if(EXISTS \"\$ENV{DESTDIR}\${archive}\")
        execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND \"${CMAKE_OBJCOPY}\"
          -R .gnu.lto_* -R .gnu.debuglto_* \"\$ENV{DESTDIR}\${archive}\")
      endif()
    endforeach()")
endfunction()

add_link_options($<$<NOT:$<BOOL:$<TARGET_PROPERTY:WHALE_LINK_TIME>>>:-fno-lto>)
cmake_language(DEFER CALL whale_optimize_at_link_time)
