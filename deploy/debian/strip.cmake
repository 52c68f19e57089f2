# CPack runs this on the installed files, before it packs them.
execute_process(COMMAND "${CMAKE_CURRENT_LIST_DIR}/../release/strip.sh" "${CPACK_TEMPORARY_DIRECTORY}"
  COMMAND_ERROR_IS_FATAL ANY)
