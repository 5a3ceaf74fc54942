// Recognizes SQL statements that would end the transaction that `quorate dtx run` has opened for its steps.
//
// The guard reads only the first keywords. Both databases accept one statement per step, and the drivers check after
// each step that the transaction is still open. Pure function.
#pragma once

#include <string_view>

namespace quorate::dtx {

enum class SqlDialect { kPostgres, kMariaDb };

bool EndsTransaction(std::string_view sql, SqlDialect dialect);

}  // namespace quorate::dtx
