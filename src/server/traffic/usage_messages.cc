#include "server/traffic/usage_messages.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <ranges>
#include <string>
#include <vector>

namespace quorate::server {
namespace {

using requests::EscapeText;
using requests::UnescapeText;
using requests::Usage;
using requests::UsageTable;
using UsageRows = google::protobuf::RepeatedPtrField<v1::UsageRow>;

constexpr std::uint32_t kDefaultTopRows = 10;

struct UsageColumn {
  std::string_view name;  // That of the field in UsageRow.
  double Usage::*value;

  const google::protobuf::FieldDescriptor* field() const {
    return v1::UsageRow::descriptor()->FindFieldByName(std::string(name));
  }
};
constexpr auto kUsageColumns = std::to_array<UsageColumn>({
    {"requests", &Usage::requests},
    {"bytes_in", &Usage::bytes_in},
    {"bytes_out", &Usage::bytes_out},
    {"errors", &Usage::errors},
    {"limited", &Usage::limited},
    {"watch_events", &Usage::watch_events},
    {"cpu_microseconds", &Usage::cpu_microseconds},
    {"connections", &Usage::connections},
    {"watches", &Usage::watches},
    {"leases", &Usage::leases},
    {"stored_bytes", &Usage::stored_bytes},
    {"history_bytes", &Usage::history_bytes},
});

const UsageColumn* FindUsageColumn(std::string_view name) {
  const auto* const column = std::ranges::find(kUsageColumns, name, &UsageColumn::name);
  return column == kUsageColumns.end() ? nullptr : column;
}

void FillUsageRow(const UsageTable::Key& key, const Usage& usage, v1::UsageRow* row) {
  constexpr double kNumberMax = 1e18;
  const auto& [space, protocol, name] = key;
  row->set_space(EscapeText(space));
  row->set_protocol(std::string(NameOf(protocol)));
  row->set_name(EscapeText(name));
  row->set_estimated(usage.estimated);
  for (const UsageColumn& column : kUsageColumns) {
    const auto number = static_cast<std::uint64_t>(std::ceil(std::min(usage.*column.value, kNumberMax)));
    v1::UsageRow::GetReflection()->SetUInt64(row, column.field(), number);
  }
  if (usage.example.address.empty()) return;
  v1::UsageRow::Example& example = *row->mutable_example();
  example.set_caller(EscapeText(usage.example.caller));
  example.set_address(EscapeText(usage.example.address));
  example.set_address_is_reported(usage.example.address_is_reported);
  example.set_user_agent(EscapeText(usage.example.user_agent));
  example.set_operation(EscapeText(usage.example.operation));
  example.set_key(EscapeText(usage.example.key));
}

void AddHeaviestRows(const UsageTable& table, const UsageColumn* order, std::size_t count, UsageRows* out) {
  std::vector<const UsageTable::Rows::value_type*> rows;
  for (const auto& row : table.rows()) rows.push_back(&row);
  std::ranges::stable_sort(rows, std::greater(), [order](const auto* row) {
    return order == nullptr ? row->second.Weight() : row->second.*order->value;
  });
  rows.resize(std::min(rows.size(), count));
  for (const auto* row : rows) FillUsageRow(row->first, row->second, out->Add());
}

void MergeUsageRows(const UsageRows& rows, UsageTable* table) {
  for (const v1::UsageRow& row : rows) {
    Usage usage;
    for (const UsageColumn& column : kUsageColumns)
      usage.*column.value = static_cast<double>(v1::UsageRow::GetReflection()->GetUInt64(row, column.field()));
    usage.estimated = row.estimated() || std::ssize(rows) == kTopRowsMax;  // The node may have left out rows.
    const v1::UsageRow::Example& example = row.example();
    usage.example = {UnescapeText(example.caller()),     example.address(),
                     UnescapeText(example.user_agent()), example.operation(),
                     UnescapeText(example.key()),        example.address_is_reported()};
    const std::string name = UnescapeText(row.name()).substr(0, requests::kKeyBytesMax);
    table->At({row.space(), requests::ProtocolNamed(row.protocol()), name}).Merge(usage);
  }
}

}  // namespace

Status ValidateTopRequest(const v1::TopRequest& request) {
  if (request.rows() > kTopRowsMax) return Status::InvalidArgument("quorate: a table has at most 200 rows");
  if (request.sort_by().empty() || FindUsageColumn(request.sort_by()) != nullptr) return Status::Ok();
  std::string message = "quorate: rows can be sorted by";
  for (const UsageColumn& column : kUsageColumns) message.append(" ").append(column.name);
  return Status::InvalidArgument(message);
}

v1::TopResponse MakeTopResponse(requests::UsageTables& tables, const v1::TopRequest& request) {
  const std::size_t rows = request.rows() == 0 ? kDefaultTopRows : request.rows();
  const UsageColumn* order = FindUsageColumn(request.sort_by());
  tables.prefixes.Condense(std::min<std::size_t>(2 * rows, kTopRowsMax - 1));
  v1::TopResponse response;
  AddHeaviestRows(tables.callers, order, rows, response.mutable_callers());
  AddHeaviestRows(tables.addresses, order, rows, response.mutable_addresses());
  AddHeaviestRows(tables.prefixes, order, rows, response.mutable_prefixes());
  return response;
}

void SpaceUsageTable::Add(const v1::SpaceUsage& usage) {
  v1::SpaceUsage& row = rows_[usage.space()];
  row.set_space(usage.space());
  row.set_memory_bytes(std::max(row.memory_bytes(), usage.memory_bytes()));
  row.set_cpu_microseconds(row.cpu_microseconds() + usage.cpu_microseconds());
}

void SpaceUsageTable::AddHeaviestTo(const v1::TopRequest& request, v1::TopResponse* response) const {
  auto rows = rows_ | std::views::values | std::ranges::to<std::vector>();
  const std::ptrdiff_t count =
      std::min<std::ptrdiff_t>(request.rows() == 0 ? kDefaultTopRows : request.rows(), std::ssize(rows));

  // The first half are the busiest spaces, and the rest are the largest of the others.
  std::ranges::stable_sort(rows, std::greater(), &v1::SpaceUsage::memory_bytes);
  std::ranges::stable_sort(rows, std::greater(), &v1::SpaceUsage::cpu_microseconds);
  std::ranges::stable_sort(rows.begin() + count / 2, rows.end(), std::greater(), &v1::SpaceUsage::memory_bytes);
  response->mutable_spaces()->Add(rows.begin(), rows.begin() + count);
}

void MergeTopResponse(const v1::TopResponse& response, requests::UsageTables* tables) {
  MergeUsageRows(response.callers(), &tables->callers);
  MergeUsageRows(response.addresses(), &tables->addresses);
  MergeUsageRows(response.prefixes(), &tables->prefixes);
}

}  // namespace quorate::server
