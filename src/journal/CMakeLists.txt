# quorate_consul provides the JSON scanner, also in a build of the simulator alone.
quorate_library(journal DEPS quorate_base quorate_env quorate_requests quorate_coord quorate_consul)
quorate_tests(journal)
if(TARGET journal_test)
  target_compile_definitions(journal_test PRIVATE GOLDEN_JOURNAL="tests/formats/journal-1.jsonl")
endif()
