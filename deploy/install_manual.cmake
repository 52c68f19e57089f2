# Runs at installation. Puts the README, the manual's pages and the READMEs that they link to
# into one directory, and adapts their links. Needs `source`, and `staged` for its copies.
function(stage_page path name)
  file(READ ${source}/${path} text)
  string(REGEX REPLACE "\\]\\((\\.\\./)?docs/" "](" text "${text}")
  string(REGEX REPLACE "\\.\\./(bench|client|gateway|proto|volume)/README" "\\1-README"
    text "${text}")
  string(REGEX REPLACE "\\]\\((bench|client|gateway|proto|volume)/README" "](\\1-README"
    text "${text}")
  string(REPLACE "../CHANGELOG.md" "CHANGELOG.md" text "${text}")
  file(WRITE ${staged}/${name} "${text}")
endfunction()

file(REMOVE_RECURSE ${staged})
file(GLOB pages RELATIVE ${source} ${source}/docs/*.md ${source}/docs/evaluation/*.md)
foreach(page IN LISTS pages ITEMS README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md)
  string(REGEX REPLACE "^docs/" "" name ${page})
  stage_page(${page} ${name})
endforeach()
foreach(folder bench client gateway proto volume)
  stage_page(${folder}/README.md ${folder}-README.md)
endforeach()
file(INSTALL ${staged}/ DESTINATION ${CMAKE_INSTALL_PREFIX}/share/doc/whale)
file(REMOVE_RECURSE ${staged})
