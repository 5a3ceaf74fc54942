# Builds the simulator's program, build/<preset>/quorate-sim.
add_executable(quorate-sim sim_main.cc)
set_target_properties(quorate-sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
target_link_libraries(quorate-sim PRIVATE quorate_sim)
