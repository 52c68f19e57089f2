# Runs at installation. Puts the README, the manual's pages and the READMEs that they link to
# into one directory, and adapts their links. Needs `source`, and `staged` for its copies.
set(folders bench client control/core/health control/core/split fabric fabric/verbs gateway
  node primary proto replica tests volume)

function(stage_page path name)
  file(READ ${source}/${path} text)
  # The README of a nested directory is installed beside those of the others.
  if(name MATCHES "-README")
    string(REGEX REPLACE "\\]\\((\\.\\./)+" "](../" text "${text}")
  endif()
  # The project's README and the manual's have the same name, so the manual's becomes index.md.
  if(path MATCHES "^docs/(.*/)?")
    string(REGEX REPLACE "[^/]+" ".." up "${CMAKE_MATCH_1}")
    string(REPLACE "](${up}README.md" "](${up}index.md" text "${text}")
    string(REPLACE "](${up}../README.md" "](${up}README.md" text "${text}")
  endif()
  string(REGEX REPLACE "\\]\\((\\.\\./)?docs/README" "](index" text "${text}")
  string(REGEX REPLACE "\\]\\((\\.\\./)?docs/" "](" text "${text}")
  foreach(folder IN LISTS folders)
    string(REPLACE "/" "-" flat ${folder})
    string(REPLACE "../${folder}/README" "${flat}-README" text "${text}")
    string(REPLACE "](${folder}/README" "](${flat}-README" text "${text}")
  endforeach()
  string(REGEX REPLACE "\\.\\./(CHANGELOG|CONTRIBUTING|SECURITY)" "\\1" text "${text}")
  string(REGEX REPLACE "\\]\\(((\\.\\./)*)\\.\\./deploy/example" "](\\1example" text "${text}")
  # The sources are not installed, so a link to them keeps only its text.
  string(REGEX REPLACE "\\[([^]]+)\\]\\((\\.\\./)+(client|tests)/[^)]*\\)" "\\1" text "${text}")
  string(REGEX REPLACE "\\[([^]]+)\\]\\((logstore|metadata_mcast|primary|chain)/[^)]*\\)" "\\1"
    text "${text}")
  file(WRITE ${staged}/${name} "${text}")
endfunction()

file(REMOVE_RECURSE ${staged})
file(GLOB_RECURSE pages RELATIVE ${source} ${source}/docs/*.md)
foreach(page IN LISTS pages ITEMS README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md)
  string(REGEX REPLACE "^docs/README" "index" name ${page})
  string(REGEX REPLACE "^docs/" "" name ${name})
  stage_page(${page} ${name})
endforeach()
foreach(folder IN LISTS folders)
  string(REPLACE "/" "-" flat ${folder})
  stage_page(${folder}/README.md ${flat}-README.md)
endforeach()
file(INSTALL ${staged}/ DESTINATION ${CMAKE_INSTALL_PREFIX}/share/doc/whale)
file(REMOVE_RECURSE ${staged})
