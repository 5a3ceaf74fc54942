# Writes the source file that holds the version and the commit, unless both are unchanged. Every build runs:
#   cmake -D SOURCE=... -D VERSION=... -D OUT=... -P cmake/write_version.cmake
# The commit comes from cmake/commit.txt if `git archive` filled it in, or else from git in a checkout of Quorate. Otherwise it is empty.
set(COMMIT "")
file(STRINGS ${SOURCE}/cmake/commit.txt archived LIMIT_COUNT 1)
if(archived MATCHES "^[0-9a-f]+$")
  string(SUBSTRING ${archived} 0 12 COMMIT)
elseif(EXISTS ${SOURCE}/.git)
  execute_process(COMMAND git -C ${SOURCE} describe --always --exclude=* --abbrev=12 --dirty=+
                  OUTPUT_VARIABLE COMMIT OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET RESULT_VARIABLE failed)
  if(failed)
    set(COMMIT "")  # git is not installed, or the checkout belongs to another user.
  endif()
endif()
configure_file(${SOURCE}/src/base/version.cc.in ${OUT} @ONLY)
