#include "sql/steps/config_files.h"

#include <toml++/toml.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>

#include "base/prefix.h"
#include "env/posix/host_port.h"
#include "env/posix/text_file.h"
#include "sql/steps/sql_guard.h"
#include "txn/sql/ledger.h"
#include "txn/sql/names.h"

namespace quorate::dtx {
namespace {

// Holds a parsed TOML file, and records the first error that is found in it.
class TomlReader {
 public:
  static Result<TomlReader> Open(const std::string& path) {
    ASSIGN_OR_RETURN(const std::string text, env::ReadTextFile(path));
    try {
      return TomlReader(path, text, toml::parse(text, path));
    } catch (const toml::parse_error& error) {
      return Status::InvalidArgument(path + ":" + std::to_string(error.source().begin.line) + ": " +
                                     std::string(error.description()));
    }
  }

  const toml::table& table() const { return table_; }
  Status status() const { return status_; }
  void Fail(const toml::node& location, const std::string& message) {
    if (!status_.ok()) return;
    status_ = Status::InvalidArgument(path_ + ":" + std::to_string(location.source().begin.line) + ": " + message);
  }
  // Also accepts integers and booleans, and returns them as text.
  std::string GetString(const toml::table& table, std::string_view key) {
    const toml::node* const node = table.get(key);
    if (node == nullptr) return {};
    return GetString(*node, std::string(key));
  }
  std::string GetString(const toml::node& node, const std::string& description) {
    if (const auto* text = node.as_string()) return text->get();
    if (const auto* number = node.as_integer()) return std::to_string(number->get());
    if (const auto* boolean = node.as_boolean()) return boolean->get() ? "true" : "false";
    Fail(node, description + " must be a string: put it in quotes");
    return {};
  }
  // Returns the characters of a floating-point number as the file has them. The parser's double has lost digits.
  std::string_view NumberLiteral(const toml::node& node) const {
    const toml::source_position begin = node.source().begin;
    std::string_view rest = std::string_view(text_).substr(line_starts_.at(begin.line - 1));
    for (toml::source_index column = 1; column < begin.column && !rest.empty(); ++column) {
      rest.remove_prefix(1);
      while (!rest.empty() && (rest.front() & 0xC0) == 0x80) rest.remove_prefix(1);  // Columns count UTF-8 characters.
    }
    return rest.substr(0, rest.find_first_of(", \t\r\n]#"));
  }
  void CheckKnownKeys(const toml::table& table, std::initializer_list<std::string_view> keys) {
    for (const auto& [key, value] : table) {
      if (std::find(keys.begin(), keys.end(), key.str()) != keys.end()) continue;
      std::string existing;
      for (const std::string_view known_key : keys) existing += (existing.empty() ? "" : ", ") + std::string(known_key);
      Fail(value, "\"" + std::string(key.str()) + "\" is not a known key; the keys are " + existing);
    }
  }

 private:
  TomlReader(std::string path, std::string text, toml::table table)
      : path_(std::move(path)), text_(std::move(text)), table_(std::move(table)) {
    for (std::size_t pos = text_.find('\n'); pos != std::string::npos; pos = text_.find('\n', pos + 1))
      line_starts_.push_back(pos + 1);
  }
  std::string path_;
  std::string text_;
  std::vector<std::size_t> line_starts_{0};
  toml::table table_;
  Status status_;
};

std::string ReadPassword(TomlReader& reader, const toml::table& table) {
  const std::string file = reader.GetString(table, "password-file");
  if (file.empty()) return {};
  Result<std::string> password = ReadSecret(file);
  if (password.ok()) return *std::move(password);
  reader.Fail(*table.get("password-file"), password.status().message());
  return {};
}

// Parses the comma-separated list in `host`. An element without a port of its own gets `port`.
std::vector<DatabaseHost> ReadHosts(TomlReader& reader, const toml::table& table, std::uint16_t port) {
  const std::string list = reader.GetString(table, "host");
  std::vector<DatabaseHost> hosts;
  for (std::size_t begin = 0; !list.empty() && begin <= list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    std::string name = list.substr(begin, end - begin);
    begin = end + 1;
    name.erase(0, name.find_first_not_of(' '));
    if (name.empty()) reader.Fail(*table.get("host"), "the list of hosts has an empty element");
    const bool has_port = name.starts_with('[') || (!name.starts_with('/') && std::ranges::count(name, ':') == 1);
    if (!has_port) {
      hosts.push_back({std::move(name), port});
    } else if (const Result<env::HostPort> address = env::ParseHostPort(name); address.ok()) {
      hosts.push_back({address->host, address->port});
    } else {
      reader.Fail(*table.get("host"), address.status().message());
    }
  }
  return hosts;
}

DatabaseConfig ReadDatabase(TomlReader& reader, std::string name, const toml::table& table) {
  DatabaseConfig config;
  reader.CheckKnownKeys(
      table, {"kind", "host", "port", "user", "password-file", "database", "ca-file", "cert-file", "key-file"});
  config.name = std::move(name);
  config.kind = reader.GetString(table, "kind");
  config.user = reader.GetString(table, "user");
  config.database = reader.GetString(table, "database");
  config.ca_file = reader.GetString(table, "ca-file");
  config.cert_file = reader.GetString(table, "cert-file");
  config.key_file = reader.GetString(table, "key-file");
  const auto port = table["port"].value<std::int64_t>();
  if (table.contains("port") && (!port || *port < 1 || *port > 65'535))
    reader.Fail(*table.get("port"), "port must be 1 to 65535");
  config.hosts = ReadHosts(reader, table, static_cast<std::uint16_t>(port.value_or(0)));
  if (!txn::IsDatabaseName(config.name))
    reader.Fail(table, "a database's name is 1 to 32 letters, digits, '-', '_' or '.'");
  if (config.kind == "mysql") config.kind = "mariadb";  // One driver serves both.
  if (config.kind != "postgresql" && config.kind != "mariadb")
    reader.Fail(table, config.name + " needs kind = \"postgresql\" or kind = \"mariadb\" or kind = \"mysql\"");
  if (config.hosts.empty())
    reader.Fail(table, config.name + " needs host = \"...\": a name, an address, or the path of its socket");
  config.password = ReadPassword(reader, table);
  return config;
}

void ReadCompare(TomlReader& reader, const toml::table& table, etcdserverpb::Compare* compare) {
  reader.CheckKnownKeys(table, {"space", "key", "value", "version", "mod-revision", "exists"});
  compare->set_key(reader.GetString(table, "key"));
  if (compare->key().empty()) reader.Fail(table, "a compare needs a key");
  compare->set_result(etcdserverpb::Compare::EQUAL);
  if (table.size() != (table.contains("space") ? 3 : 2))
    reader.Fail(table, "a compare has a key and one of value, version, mod-revision, exists");
  if (table.contains("value")) {
    compare->set_target(etcdserverpb::Compare::VALUE);
    compare->set_value(reader.GetString(table, "value"));
  } else if (const auto exists = table["exists"].value_exact<bool>()) {
    compare->set_target(etcdserverpb::Compare::VERSION);
    if (*exists) compare->set_result(etcdserverpb::Compare::GREATER);
    compare->set_version(0);
  } else if (const auto version = table["version"].value_exact<std::int64_t>()) {
    compare->set_target(etcdserverpb::Compare::VERSION);
    compare->set_version(*version);
  } else if (const auto revision = table["mod-revision"].value_exact<std::int64_t>()) {
    compare->set_target(etcdserverpb::Compare::MOD);
    compare->set_mod_revision(*revision);
  } else {
    reader.Fail(table, "version and mod-revision are numbers, exists is true or false");
  }
}

std::string ReadWrittenKey(TomlReader& reader, const toml::table& table, const std::string& step) {
  std::string key = reader.GetString(table, "key");
  if (key.empty()) reader.Fail(table, "a " + step + " needs a key");
  if (key.starts_with(txn::kLedgerPrefix))
    reader.Fail(table, "keys below " + std::string(txn::kLedgerPrefix) + " hold the outcomes of transactions");
  return key;
}

std::string ReadDecimal(TomlReader& reader, const toml::node& node) {
  constexpr std::size_t kDigitsMax = 65;  // The limit of MariaDB's DECIMAL, which silently rounds longer numbers.
  constexpr std::size_t kScaleMax = 38;
  std::string text(reader.NumberLiteral(node));
  std::erase_if(text, [](char c) { return c == '_' || c == '+'; });
  const std::size_t point = text.find('.');
  if (point == std::string::npos || text.find_first_not_of("-.0123456789") != std::string::npos ||
      text.size() - (text.starts_with('-') ? 2 : 1) > kDigitsMax || text.size() - point - 1 > kScaleMax) {
    reader.Fail(node,
                "a decimal parameter has no exponent, at most 65 digits, and at most 38 of them after the point; "
                "put any other number in quotes");
  }
  return text;
}

Parameter ReadParameter(TomlReader& reader, const toml::node& node, SqlDialect dialect) {
  using Type = Parameter::Type;
  if (node.is_floating_point()) return {Type::kDecimal, ReadDecimal(reader, node)};
  std::string text = reader.GetString(node, "a parameter");
  if (dialect == SqlDialect::kPostgres && text.find('\0') != std::string::npos)
    reader.Fail(node, "PostgreSQL cannot store a zero byte in text; for a bytea, write hexadecimal digits: '\\x00'");
  return {node.is_integer() ? Type::kInteger : node.is_boolean() ? Type::kBoolean : Type::kText, std::move(text)};
}

void ReadStatement(TomlReader& reader, const toml::table& table, const std::vector<DatabaseConfig>& databases,
                   Steps* steps) {
  reader.CheckKnownKeys(table, {"database", "sql", "parameters", "rows"});
  if (databases.empty()) reader.Fail(table, "a statement needs --databases, the file that names the databases");
  const std::string name = reader.GetString(table, "database");
  const auto database = std::ranges::find(databases, name, &DatabaseConfig::name);
  if (database == databases.end())
    return reader.Fail(table, "there is no database \"" + name + "\" in the file of databases");
  const SqlDialect dialect = database->kind == "mariadb" ? SqlDialect::kMariaDb : SqlDialect::kPostgres;
  Statement statement{reader.GetString(table, "sql")};
  if (statement.sql.empty()) reader.Fail(table, "a statement needs sql = \"...\"");
  if (dialect == SqlDialect::kPostgres && statement.sql.find('\0') != std::string::npos)
    reader.Fail(table, "the statement contains a zero byte, and PostgreSQL would ignore the text after it");
  if (EndsTransaction(statement.sql, dialect))
    reader.Fail(table, "all steps commit or roll back together: leave this one out");
  if (const toml::node* const parameters = table.get("parameters")) {
    if (const toml::array* const list = parameters->as_array()) {
      for (const toml::node& entry : *list) statement.parameters.push_back(ReadParameter(reader, entry, dialect));
    } else {
      reader.Fail(*parameters, "parameters must be a list: [\"lamp\", 2]");
    }
  }
  if (const toml::node* const rows = table.get("rows")) {
    const std::int64_t count = rows->value_exact<std::int64_t>().value_or(-1);
    if (count < 0) reader.Fail(*rows, "rows is the number of rows that the statement must match: rows = 1");
    statement.expected_rows = static_cast<std::uint64_t>(count);
  }
  auto& by_database = steps->databases;
  auto database_steps = std::find_if(by_database.begin(), by_database.end(),
                                     [&name](const auto& entry) { return entry.database == name; });
  if (database_steps == by_database.end()) database_steps = by_database.insert(by_database.end(), {name, {}});
  database_steps->statements.push_back(std::move(statement));
}

// The read goes into both branches, so that it returns a result whether or not the compares hold.
void ReadGet(TomlReader& reader, const toml::table& table, v1::Part* part) {
  reader.CheckKnownKeys(table, {"space", "key", "prefix"});
  const std::string key = reader.GetString(table, "key");
  const std::string prefix = reader.GetString(table, "prefix");
  if (key.empty() == prefix.empty()) reader.Fail(table, "a get needs a key or a prefix");
  etcdserverpb::RangeRequest& range = *part->add_success()->mutable_request_range();
  range.set_key(key + prefix);
  if (!prefix.empty()) range.set_range_end(PrefixEnd(prefix));
  *part->add_failure()->mutable_request_range() = range;
}

void ReadKeyStep(TomlReader& reader, std::string_view kind, const toml::table& table, v1::Part* part) {
  if (kind == "compare") return ReadCompare(reader, table, part->add_compare());
  if (kind == "get") return ReadGet(reader, table, part);
  if (kind == "delete") {
    reader.CheckKnownKeys(table, {"space", "key"});
    return part->add_success()->mutable_request_delete_range()->set_key(ReadWrittenKey(reader, table, "delete"));
  }
  reader.CheckKnownKeys(table, {"space", "key", "value"});
  etcdserverpb::PutRequest& put = *part->add_success()->mutable_request_put();
  put.set_key(ReadWrittenKey(reader, table, "put"));
  if (!table.contains("value")) reader.Fail(table, "a put needs a value; to store an empty one, write value = \"\"");
  put.set_value(reader.GetString(table, "value"));
}

auto FindSpace(Steps& steps, const std::string& name) {
  return std::ranges::find_if(steps.spaces,
                              [&name](const Steps::SpaceSteps& entry) { return entry.part.space() == name; });
}

v1::Part* FindOrAddPart(TomlReader& reader, const toml::table& step, const std::string& default_space, Steps* steps) {
  const std::string name = step.contains("space") ? reader.GetString(step, "space") : default_space;
  // An empty name usually comes from an unset variable, so it must not select the default space.
  if (step.contains("space") && (name.empty() || std::ranges::any_of(name, [](char c) { return c <= ' ' || c > '~'; })))
    reader.Fail(*step.get("space"), "this is not a valid space name");
  if (const auto existing = FindSpace(*steps, name); existing != steps->spaces.end()) return &existing->part;
  v1::Part& part = steps->spaces.emplace_back().part;
  part.set_space(name);
  return &part;
}

void ReadSpace(TomlReader& reader, const toml::table& table, Steps* steps) {
  reader.CheckKnownKeys(table, {"name", "user", "password-file", "fence"});
  const auto space = FindSpace(*steps, reader.GetString(table, "name"));
  if (space == steps->spaces.end() || space->part.space().empty())
    return reader.Fail(table,
                       "[[space]] needs the name of a space that a step uses; with databases, it cannot be default");
  if (!space->user.empty() || !space->part.fence().empty()) reader.Fail(table, "this space has a [[space]] already");
  if (table.contains("user") != table.contains("password-file"))
    reader.Fail(table, "user and password-file go together");
  space->user = reader.GetString(table, "user");
  space->password = ReadPassword(reader, table);
  space->part.set_fence(reader.GetString(table, "fence"));
}

std::vector<const toml::table*> StepsOfKind(TomlReader& reader, std::string_view kind) {
  const toml::node* const node = reader.table().get(kind);
  if (node == nullptr) return {};
  const toml::array* const list = node->as_array();
  if (list == nullptr || (!list->empty() && !list->is_array_of_tables())) {
    reader.Fail(*node, "each step begins with its kind in double brackets: [[" + std::string(kind) + "]]");
    return {};
  }
  std::vector<const toml::table*> tables;
  for (const toml::node& entry : *list) tables.push_back(entry.as_table());
  return tables;
}

constexpr std::string_view kKeySteps[] = {"compare", "get", "delete", "put"};  // In execution order.

bool MentionsDefaultSpace(TomlReader& reader) {
  const auto mentions_default = [&reader](const toml::table* step) {
    return reader.GetString(*step, "space") == "default";
  };
  return std::ranges::any_of(
      kKeySteps, [&](auto kind) { return std::ranges::any_of(StepsOfKind(reader, kind), mentions_default); });
}

// Keys in the ledger's space need no prepare phase, because they are written together with the decision.
void ExtractLedgerSpaceKeys(const std::string& default_space, Steps* steps) {
  const auto space = FindSpace(*steps, default_space);
  if (space == steps->spaces.end()) return;
  steps->keys.mutable_compare()->Swap(space->part.mutable_compare());
  steps->keys.mutable_success()->Swap(space->part.mutable_success());
  steps->spaces.erase(space);
}

}  // namespace

Result<std::string> ReadSecret(const std::string& path) {
  Result<std::string> text = env::ReadTextFile(path);
  if (text.ok() && text->ends_with('\n')) text->pop_back();
  return text;
}

Result<std::vector<DatabaseConfig>> ReadDatabases(const std::string& path) {
  ASSIGN_OR_RETURN(TomlReader reader, TomlReader::Open(path));
  std::vector<DatabaseConfig> databases;
  for (const auto& [name, node] : reader.table()) {
    const toml::table* const table = node.as_table();
    if (table == nullptr) {
      reader.Fail(node, "a database begins with its name in brackets: [orders]");
      break;
    }
    databases.push_back(ReadDatabase(reader, std::string(name.str()), *table));
  }
  if (!reader.status().ok()) return reader.status();
  if (databases.empty()) return Status::InvalidArgument(path + " names no database");
  return databases;
}

Result<Steps> ReadSteps(const std::string& path, const std::vector<DatabaseConfig>& databases,
                        const std::string& default_space) {
  ASSIGN_OR_RETURN(TomlReader reader, TomlReader::Open(path));
  const std::string implicit_space =
      default_space.empty() && (!databases.empty() || MentionsDefaultSpace(reader)) ? "default" : default_space;
  Steps steps;
  reader.CheckKnownKeys(reader.table(), {"compare", "get", "put", "delete", "statement", "space"});
  for (const std::string_view kind : kKeySteps) {
    for (const toml::table* const table : StepsOfKind(reader, kind)) {
      if (kind == "get" && !databases.empty()) reader.Fail(*table, "a get cannot be used with --databases");
      ReadKeyStep(reader, kind, *table, FindOrAddPart(reader, *table, implicit_space, &steps));
    }
  }
  for (const toml::table* const table : StepsOfKind(reader, "statement"))
    ReadStatement(reader, *table, databases, &steps);
  const bool no_key_operations =
      std::ranges::all_of(steps.spaces, [](const auto& entry) { return entry.part.success().empty(); });
  if (!databases.empty()) ExtractLedgerSpaceKeys(implicit_space, &steps);
  for (const toml::table* const table : StepsOfKind(reader, "space")) ReadSpace(reader, *table, &steps);
  if (!reader.status().ok()) return reader.status();
  if (steps.databases.empty() && no_key_operations) return Status::InvalidArgument(path + " has no step");
  return steps;
}

std::string SummarizeSteps(const Steps::SpaceSteps& space) {
  const v1::Part& part = space.part;
  return (part.space().empty() ? "" : part.space() + ": ") + std::to_string(part.compare_size()) + " compares, " +
         std::to_string(part.success_size()) + " operations on keys";
}

}  // namespace quorate::dtx
