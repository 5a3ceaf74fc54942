#include "sql/steps/sql_guard.h"

#include <algorithm>
#include <cctype>
#include <string>

namespace quorate::dtx {
namespace {

// Returns the words of a statement in upper case, and skips whitespace, semicolons and comments between them.
class KeywordScanner {
 public:
  KeywordScanner(std::string_view sql, SqlDialect dialect) : rest_(sql), mariadb_(dialect == SqlDialect::kMariaDb) {}

  // Returns an empty string at the end of the statement, and before anything that is not a word.
  std::string Next() {
    while (SkipSeparator()) continue;
    std::string word;
    for (; !rest_.empty() && (std::isalnum(First()) != 0 || First() == '_'); rest_.remove_prefix(1))
      word += static_cast<char>(std::toupper(First()));
    return word;
  }

 private:
  unsigned char First() const { return static_cast<unsigned char>(rest_.front()); }
  void SkipTo(std::size_t position) { rest_.remove_prefix(std::min(position, rest_.size())); }
  bool Skip(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  bool SkipSeparator() {
    if (rest_.empty()) return false;
    if (std::isspace(First()) != 0 || First() == ';') {
      SkipTo(1);
    } else if (Skip("--") || (mariadb_ && Skip("#"))) {
      SkipTo(rest_.find_first_of(mariadb_ ? "\n" : "\n\r"));
    } else if (mariadb_ && (Skip("/*!") || Skip("/*M!"))) {
      // MariaDB executes the contents of these comments. A version number may come first.
      SkipTo(rest_.find_first_not_of("0123456789"));
    } else if (Skip("/*")) {
      SkipBlockComment();
    } else {
      return mariadb_ && Skip("*/");
    }
    return true;
  }

  void SkipBlockComment() {
    for (std::size_t depth = 1; depth > 0 && !rest_.empty();) {
      if (Skip("*/")) {
        --depth;
      } else if (!mariadb_ && Skip("/*")) {  // Only PostgreSQL nests comments.
        ++depth;
      } else {
        SkipTo(1);
      }
    }
  }

  std::string_view rest_;
  const bool mariadb_;
};

}  // namespace

bool EndsTransaction(std::string_view sql, SqlDialect dialect) {
  KeywordScanner words(sql, dialect);
  const std::string first = words.Next();
  const std::string second = words.Next();
  if (first == "ROLLBACK") return (second == "WORK" || second == "TRANSACTION" ? words.Next() : second) != "TO";
  if (first == "PREPARE") return second == "TRANSACTION";
  if (first == "XA") return second != "RECOVER";
  return first == "COMMIT" || first == "END" || first == "ABORT";
}

}  // namespace quorate::dtx
