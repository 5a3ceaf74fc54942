#include "server/reactors/arena.h"

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/time_units.h"

// NOLINTNEXTLINE(readability-identifier-naming): defined by jemalloc; null if jemalloc is not linked in
extern "C" [[gnu::weak]] int mallctl(const char* name, void* old, std::size_t* old_size, void* fresh, std::size_t size);

namespace quorate::server {
namespace {

constexpr std::uint64_t kDecayNs = kSecond;

// jemalloc releases an arena's pages only during allocator calls, and an idle worker thread makes none.
void DecayPeriodically(env::Executor& executor, unsigned arena) {
  mallctl(std::string("arena.").append(std::to_string(arena)).append(".decay").c_str(), nullptr, nullptr, nullptr, 0);
  executor.After(kDecayNs, [&executor, arena] { DecayPeriodically(executor, arena); });
}

}  // namespace

void UseDedicatedArena(env::Executor& executor) {
  unsigned arena = 0;
  std::size_t size = sizeof arena;
  if (mallctl == nullptr || mallctl("arenas.create", &arena, &size, nullptr, 0) != 0) return;
  if (mallctl("thread.arena", nullptr, nullptr, &arena, size) == 0) DecayPeriodically(executor, arena);
}

}  // namespace quorate::server
