# The hardening flags of release builds. They are those of Debian's dpkg-buildflags with hardening=+all.
# docs/dev/measurements.md gives their cost.
add_compile_options(-fstack-protector-strong -fstack-clash-protection -Wformat -Werror=format-security)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fcf-protection)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  add_compile_options(-mbranch-protection=standard)
endif()

# Some compilers and packagers choose a level themselves, which may be higher.
include(CheckCXXSymbolExists)
block()
  set(CMAKE_REQUIRED_FLAGS -O2)
  check_cxx_symbol_exists(_FORTIFY_SOURCE "" QUORATE_FORTIFIED_BY_DEFAULT)
endblock()
if(NOT QUORATE_FORTIFIED_BY_DEFAULT)
  add_compile_definitions(_FORTIFY_SOURCE=2)
endif()

add_link_options(-Wl,-z,relro,-z,now)
