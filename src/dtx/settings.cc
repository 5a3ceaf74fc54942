#include "dtx/settings.h"

#include <toml++/toml.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>

#include "base/prefix.h"
#include "base/text.h"
#include "dtx/sql_guard.h"
#include "env/posix/file_bytes.h"
#include "env/posix/host_port.h"
#include "txn/sql/ledger.h"
#include "txn/sql/names.h"

namespace quorate::dtx {
namespace {

Result<std::string> ReadText(const std::string& path) {
  Result<std::string> bytes = env::ReadFileBytes(path);
  if (!bytes.ok()) return Status::InvalidArgument(path + ": " + bytes.status().message());
  return PlainText(*std::move(bytes), path);
}

// A file, and what was the first thing wrong with it.
class Reader {
 public:
  static Result<Reader> Open(const std::string& path) {
    const Result<std::string> text = ReadText(path);
    if (!text.ok()) return text.status();
    try {
      return Reader(path, *text, toml::parse(*text, path));
    } catch (const toml::parse_error& error) {
      return Status::InvalidArgument(path + ":" + std::to_string(error.source().begin.line) + ": " +
                                     std::string(error.description()));
    }
  }

  const toml::table& table() const { return table_; }
  Status status() const { return status_; }
  void Wrong(const toml::node& where, const std::string& what) {
    if (!status_.ok()) return;
    status_ = Status::InvalidArgument(path_ + ":" + std::to_string(where.source().begin.line) + ": " + what);
  }
  // Numbers and booleans may stand without quotes.
  std::string Text(const toml::table& table, std::string_view key) {
    const toml::node* const node = table.get(key);
    if (node == nullptr) return {};
    return Text(*node, std::string(key));
  }
  std::string Text(const toml::node& node, const std::string& what) {
    if (const auto* text = node.as_string()) return text->get();
    if (const auto* number = node.as_integer()) return std::to_string(number->get());
    if (const auto* on = node.as_boolean()) return on->get() ? "true" : "false";
    Wrong(node, what + " is a text: put it in quotes");
    return {};
  }
  // Returns the characters of a floating-point number as the file has them. The parser's double has lost digits.
  std::string_view NumberLiteral(const toml::node& node) const {
    const toml::source_position begin = node.source().begin;
    std::string_view rest = std::string_view(text_).substr(line_starts_.at(begin.line - 1));
    for (toml::source_index column = 1; column < begin.column && !rest.empty(); ++column) {
      rest.remove_prefix(1);
      while (!rest.empty() && (rest.front() & 0xC0) == 0x80) rest.remove_prefix(1);  // a column is a UTF-8 character
    }
    return rest.substr(0, rest.find_first_of(", \t\r\n]#"));
  }
  void OnlyThese(const toml::table& table, std::initializer_list<std::string_view> keys) {
    for (const auto& [key, value] : table) {
      if (std::find(keys.begin(), keys.end(), key.str()) != keys.end()) continue;
      std::string known;
      for (const std::string_view one : keys) known += (known.empty() ? "" : ", ") + std::string(one);
      Wrong(value, "\"" + std::string(key.str()) + "\" is not known here; there are " + known);
    }
  }

 private:
  Reader(std::string path, std::string text, toml::table table)
      : path_(std::move(path)), text_(std::move(text)), table_(std::move(table)) {
    for (std::size_t at = text_.find('\n'); at != std::string::npos; at = text_.find('\n', at + 1))
      line_starts_.push_back(at + 1);
  }
  std::string path_;
  std::string text_;
  std::vector<std::size_t> line_starts_{0};
  toml::table table_;
  Status status_;
};

std::string ReadPassword(Reader& reader, const toml::table& table) {
  const std::string file = reader.Text(table, "password-file");
  if (file.empty()) return {};
  Result<std::string> password = ReadSecret(file);
  if (password.ok()) return *std::move(password);
  reader.Wrong(*table.get("password-file"), password.status().message());
  return {};
}

// Parses the comma-separated list in `host`. An element without a port of its own gets `port`.
std::vector<DatabaseHost> ReadHosts(Reader& reader, const toml::table& table, std::uint16_t port) {
  const std::string list = reader.Text(table, "host");
  std::vector<DatabaseHost> hosts;
  for (std::size_t begin = 0; !list.empty() && begin <= list.size();) {
    const std::size_t end = std::min(list.find(',', begin), list.size());
    std::string name = list.substr(begin, end - begin);
    begin = end + 1;
    name.erase(0, name.find_first_not_of(' '));
    if (name.empty()) reader.Wrong(*table.get("host"), "the list of hosts has an empty element");
    const bool has_port = name.starts_with('[') || (!name.starts_with('/') && std::ranges::count(name, ':') == 1);
    if (!has_port) {
      hosts.push_back({std::move(name), port});
    } else if (const Result<env::HostPort> address = env::ParseHostPort(name); address.ok()) {
      hosts.push_back({address->host, address->port});
    } else {
      reader.Wrong(*table.get("host"), address.status().message());
    }
  }
  return hosts;
}

DatabaseConfig ReadDatabase(Reader& reader, std::string name, const toml::table& table) {
  DatabaseConfig config;
  reader.OnlyThese(table,
                   {"kind", "host", "port", "user", "password-file", "database", "ca-file", "cert-file", "key-file"});
  config.name = std::move(name);
  config.kind = reader.Text(table, "kind");
  config.user = reader.Text(table, "user");
  config.database = reader.Text(table, "database");
  config.ca_file = reader.Text(table, "ca-file");
  config.cert_file = reader.Text(table, "cert-file");
  config.key_file = reader.Text(table, "key-file");
  const auto port = table["port"].value<std::int64_t>();
  if (table.contains("port") && (!port || *port < 1 || *port > 65'535))
    reader.Wrong(*table.get("port"), "port is 1 to 65535");
  config.hosts = ReadHosts(reader, table, static_cast<std::uint16_t>(port.value_or(0)));
  if (!txn::IsDatabaseName(config.name))
    reader.Wrong(table, "a database's name is 1 to 32 letters, digits, '-', '_' or '.'");
  if (config.kind != "postgresql" && config.kind != "mariadb")
    reader.Wrong(table, config.name + " wants kind = \"postgresql\" or kind = \"mariadb\"");
  if (config.hosts.empty())
    reader.Wrong(table, config.name + " wants host = \"...\": a name, an address, or the path of its socket");
  config.password = ReadPassword(reader, table);
  return config;
}

void ReadCompare(Reader& reader, const toml::table& table, etcdserverpb::Compare* compare) {
  reader.OnlyThese(table, {"space", "key", "value", "version", "mod-revision", "exists"});
  compare->set_key(reader.Text(table, "key"));
  if (compare->key().empty()) reader.Wrong(table, "a compare wants a key");
  compare->set_result(etcdserverpb::Compare::EQUAL);
  if (table.size() != (table.contains("space") ? 3 : 2))
    reader.Wrong(table, "a compare has a key and one of value, version, mod-revision, exists");
  if (table.contains("value")) {
    compare->set_target(etcdserverpb::Compare::VALUE);
    compare->set_value(reader.Text(table, "value"));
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
    reader.Wrong(table, "version and mod-revision are numbers, exists is true or false");
  }
}

std::string ReadWrittenKey(Reader& reader, const toml::table& table, const std::string& step) {
  std::string key = reader.Text(table, "key");
  if (key.empty()) reader.Wrong(table, "a " + step + " wants a key");
  if (key.starts_with(txn::kLedgerPrefix))
    reader.Wrong(table, "keys below " + std::string(txn::kLedgerPrefix) + " hold the outcomes of transactions");
  return key;
}

std::string ReadDecimal(Reader& reader, const toml::node& node) {
  constexpr std::size_t kDigitsMax = 65;  // of MariaDB's DECIMAL, which would silently round a longer number
  constexpr std::size_t kScaleMax = 38;
  std::string text(reader.NumberLiteral(node));
  std::erase_if(text, [](char c) { return c == '_' || c == '+'; });
  const std::size_t point = text.find('.');
  if (point == std::string::npos || text.find_first_not_of("-.0123456789") != std::string::npos ||
      text.size() - (text.starts_with('-') ? 2 : 1) > kDigitsMax || text.size() - point - 1 > kScaleMax) {
    reader.Wrong(node,
                 "a decimal parameter has no exponent, at most 65 digits, and at most 38 of them after the point; "
                 "put any other number in quotes");
  }
  return text;
}

Parameter ReadParameter(Reader& reader, const toml::node& node, SqlDialect dialect) {
  using Type = Parameter::Type;
  if (node.is_floating_point()) return {Type::kDecimal, ReadDecimal(reader, node)};
  std::string text = reader.Text(node, "a parameter");
  if (dialect == SqlDialect::kPostgres && text.find('\0') != std::string::npos)
    reader.Wrong(node, "PostgreSQL cannot store a zero byte in text; for a bytea, write hexadecimal digits: '\\x00'");
  return {node.is_integer() ? Type::kInteger : node.is_boolean() ? Type::kBoolean : Type::kText, std::move(text)};
}

void ReadStatement(Reader& reader, const toml::table& table, const std::vector<DatabaseConfig>& databases,
                   Steps* steps) {
  reader.OnlyThese(table, {"database", "sql", "parameters", "rows"});
  if (databases.empty()) reader.Wrong(table, "a statement wants --databases, the file that names the databases");
  const std::string name = reader.Text(table, "database");
  const auto database = std::ranges::find(databases, name, &DatabaseConfig::name);
  if (database == databases.end())
    return reader.Wrong(table, "there is no database \"" + name + "\" in the file of databases");
  const SqlDialect dialect = database->kind == "mariadb" ? SqlDialect::kMariaDb : SqlDialect::kPostgres;
  Statement statement{reader.Text(table, "sql")};
  if (statement.text.empty()) reader.Wrong(table, "a statement wants sql = \"...\"");
  if (dialect == SqlDialect::kPostgres && statement.text.find('\0') != std::string::npos)
    reader.Wrong(table, "the statement contains a zero byte, and PostgreSQL would ignore the text after it");
  if (EndsTransaction(statement.text, dialect))
    reader.Wrong(table, "all steps commit or roll back together: leave this one out");
  if (const toml::node* const parameters = table.get("parameters")) {
    if (const toml::array* const list = parameters->as_array()) {
      for (const toml::node& one : *list) statement.parameters.push_back(ReadParameter(reader, one, dialect));
    } else {
      reader.Wrong(*parameters, "parameters is a list: [\"lamp\", 2]");
    }
  }
  if (const toml::node* const rows = table.get("rows")) {
    const std::int64_t count = rows->value_exact<std::int64_t>().value_or(-1);
    if (count < 0) reader.Wrong(*rows, "rows is the number of rows that the statement must match: rows = 1");
    statement.rows = static_cast<std::uint64_t>(count);
  }
  auto& all = steps->databases;
  auto of = std::find_if(all.begin(), all.end(), [&name](const auto& one) { return one.database == name; });
  if (of == all.end()) of = all.insert(all.end(), {name, {}});
  of->statements.push_back(std::move(statement));
}

// What it finds is told whether the compares hold or not.
void ReadGet(Reader& reader, const toml::table& table, v1::Part* part) {
  reader.OnlyThese(table, {"space", "key", "prefix"});
  const std::string key = reader.Text(table, "key");
  const std::string prefix = reader.Text(table, "prefix");
  if (key.empty() == prefix.empty()) reader.Wrong(table, "a get wants a key or a prefix");
  etcdserverpb::RangeRequest& range = *part->add_success()->mutable_request_range();
  range.set_key(key + prefix);
  if (!prefix.empty()) range.set_range_end(PrefixEnd(prefix));
  *part->add_failure()->mutable_request_range() = range;
}

void ReadKeyStep(Reader& reader, std::string_view kind, const toml::table& table, v1::Part* part) {
  if (kind == "compare") return ReadCompare(reader, table, part->add_compare());
  if (kind == "get") return ReadGet(reader, table, part);
  if (kind == "delete") {
    reader.OnlyThese(table, {"space", "key"});
    return part->add_success()->mutable_request_delete_range()->set_key(ReadWrittenKey(reader, table, "delete"));
  }
  reader.OnlyThese(table, {"space", "key", "value"});
  etcdserverpb::PutRequest& put = *part->add_success()->mutable_request_put();
  put.set_key(ReadWrittenKey(reader, table, "put"));
  if (!table.contains("value")) reader.Wrong(table, "a put needs a value; to store an empty one, write value = \"\"");
  put.set_value(reader.Text(table, "value"));
}

auto FindSpace(Steps& steps, const std::string& name) {
  return std::ranges::find_if(steps.spaces, [&name](const Steps::OfSpace& one) { return one.part.space() == name; });
}

v1::Part* PartOf(Reader& reader, const toml::table& step, const std::string& own, Steps* steps) {
  const std::string name = step.contains("space") ? reader.Text(step, "space") : own;
  // An empty one is mostly a variable that was not set: it must not mean another space.
  if (step.contains("space") && (name.empty() || std::ranges::any_of(name, [](char c) { return c <= ' ' || c > '~'; })))
    reader.Wrong(*step.get("space"), "that is no name of a space");
  if (const auto known = FindSpace(*steps, name); known != steps->spaces.end()) return &known->part;
  v1::Part& part = steps->spaces.emplace_back().part;
  part.set_space(name);
  return &part;
}

void ReadSpace(Reader& reader, const toml::table& table, Steps* steps) {
  reader.OnlyThese(table, {"name", "user", "password-file", "fence"});
  const auto space = FindSpace(*steps, reader.Text(table, "name"));
  if (space == steps->spaces.end() || space->part.space().empty())
    return reader.Wrong(table, "[[space]] wants the name of a space that a step names; beside databases not default");
  if (!space->user.empty() || !space->part.fence().empty()) reader.Wrong(table, "this space has a [[space]] already");
  if (table.contains("user") != table.contains("password-file"))
    reader.Wrong(table, "user and password-file go together");
  space->user = reader.Text(table, "user");
  space->password = ReadPassword(reader, table);
  space->part.set_fence(reader.Text(table, "fence"));
}

std::vector<const toml::table*> StepsOfKind(Reader& reader, std::string_view kind) {
  const toml::node* const node = reader.table().get(kind);
  if (node == nullptr) return {};
  const toml::array* const list = node->as_array();
  if (list == nullptr || (!list->empty() && !list->is_array_of_tables())) {
    reader.Wrong(*node, "each step begins with its kind in double brackets: [[" + std::string(kind) + "]]");
    return {};
  }
  std::vector<const toml::table*> tables;
  for (const toml::node& one : *list) tables.push_back(one.as_table());
  return tables;
}

constexpr std::string_view kKeySteps[] = {"compare", "get", "delete", "put"};  // in the order in which they run

bool NamesDefault(Reader& reader) {
  const auto names = [&reader](const toml::table* step) { return reader.Text(*step, "space") == "default"; };
  return std::ranges::any_of(kKeySteps,
                             [&](auto kind) { return std::ranges::any_of(StepsOfKind(reader, kind), names); });
}

// The keys of the space that has the ledger need no vote: they are written with the decision.
void ExtractLedgerSpaceKeys(const std::string& own, Steps* steps) {
  const auto space = FindSpace(*steps, own);
  if (space == steps->spaces.end()) return;
  steps->keys.mutable_compare()->Swap(space->part.mutable_compare());
  steps->keys.mutable_success()->Swap(space->part.mutable_success());
  steps->spaces.erase(space);
}

}  // namespace

Result<std::string> ReadSecret(const std::string& path) {
  Result<std::string> text = ReadText(path);
  if (text.ok() && text->ends_with('\n')) text->pop_back();
  return text;
}

Result<std::vector<DatabaseConfig>> ReadDatabases(const std::string& path) {
  Result<Reader> reader = Reader::Open(path);
  if (!reader.ok()) return reader.status();
  std::vector<DatabaseConfig> databases;
  for (const auto& [name, node] : reader->table()) {
    const toml::table* const table = node.as_table();
    if (table == nullptr) {
      reader->Wrong(node, "a database begins with its name in brackets: [orders]");
      break;
    }
    databases.push_back(ReadDatabase(*reader, std::string(name.str()), *table));
  }
  if (!reader->status().ok()) return reader->status();
  if (databases.empty()) return Status::InvalidArgument(path + " names no database");
  return databases;
}

Result<Steps> ReadSteps(const std::string& path, const std::vector<DatabaseConfig>& databases, const std::string& own) {
  Result<Reader> reader = Reader::Open(path);
  if (!reader.ok()) return reader.status();
  const std::string unnamed = own.empty() && (!databases.empty() || NamesDefault(*reader)) ? "default" : own;
  Steps steps;
  reader->OnlyThese(reader->table(), {"compare", "get", "put", "delete", "statement", "space"});
  for (const std::string_view kind : kKeySteps) {
    for (const toml::table* const table : StepsOfKind(*reader, kind)) {
      if (kind == "get" && !databases.empty()) reader->Wrong(*table, "a get is for spaces alone, without --databases");
      ReadKeyStep(*reader, kind, *table, PartOf(*reader, *table, unnamed, &steps));
    }
  }
  for (const toml::table* const table : StepsOfKind(*reader, "statement"))
    ReadStatement(*reader, *table, databases, &steps);
  const bool idle = std::ranges::all_of(steps.spaces, [](const auto& one) { return one.part.success().empty(); });
  if (!databases.empty()) ExtractLedgerSpaceKeys(unnamed, &steps);
  for (const toml::table* const table : StepsOfKind(*reader, "space")) ReadSpace(*reader, *table, &steps);
  if (!reader->status().ok()) return reader->status();
  if (steps.databases.empty() && idle) return Status::InvalidArgument(path + " has no step");
  return steps;
}

std::string Summary(const Steps::OfSpace& space) {
  const v1::Part& part = space.part;
  return (part.space().empty() ? "" : part.space() + ": ") + std::to_string(part.compare_size()) + " compares, " +
         std::to_string(part.success_size()) + " operations on keys";
}

}  // namespace quorate::dtx
