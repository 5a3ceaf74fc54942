#include "cli/etcd_commands/range_pages.h"

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <limits>
#include <string>

#include "base/check.h"
#include "cli/etcd_commands/report.h"
#include "toolkit/fields.h"

namespace quorate::cli::etcdctl {
namespace {

// The server limits a page only by its number of keys. So the first page is small, and the size of its keys and
// values predicts how many of them make a page of kPageBytes.
constexpr std::int64_t kFirstPageKeys = 32;
constexpr std::int64_t kPageKeysMax = 1000;
constexpr std::int64_t kPageBytes = 4 << 20;

// The text before and after the keys of a response.
struct Envelope {
  std::string head;
  std::string tail;
};

Envelope EnvelopeOf(const etcdserverpb::RangeResponse& first_page, bool more, Format format) {
  const std::string count = std::to_string(first_page.count());
  const std::string more_text = more ? "true" : "false";
  if (format == Format::kLines) {
    const std::string revision = std::to_string(first_page.header().revision());
    return {"{\"revision\":" + revision + ",\"count\":" + count + ",\"more\":" + more_text + ",\"kvs\":[", "]}\n"};
  }
  if (format == Format::kEtcdJson) {
    return {"{\"header\":" + EtcdJson(first_page.header()) + ",\"kvs\":[",
            std::string(more ? "],\"more\":true" : "]") + ",\"count\":" + count + "}\n"};
  }
  if (format == Format::kFields) {
    return {EtcdFields(first_page.header()), FieldLine("More", more_text) + FieldLine("Count", count)};
  }
  if (format != Format::kProtobuf) return {};

  // Serialized messages merge when they are concatenated.
  etcdserverpb::RangeResponse head;
  *head.mutable_header() = first_page.header();
  etcdserverpb::RangeResponse tail;
  tail.set_more(more);
  tail.set_count(first_page.count());
  return {head.SerializeAsString(), tail.SerializeAsString()};
}

void PrintBytes(const std::string& bytes) {
  std::fwrite(bytes.data(), 1, bytes.size(), stdout);
}

void PrintPageKeys(const etcdserverpb::RangeResponse& page, bool is_first_page, Format format,
                   const PrintStyle& style) {
  if (format == Format::kPeople || format == Format::kSimple) {
    Print(page, style);
    return;
  }

  std::string separator = is_first_page ? "" : ",";
  for (const mvccpb::KeyValue& kv : page.kvs()) {
    if (format == Format::kFields) {
      PrintBytes(EtcdFields(kv));
    } else if (format == Format::kProtobuf) {
      etcdserverpb::RangeResponse part;
      *part.add_kvs() = kv;
      PrintBytes(part.SerializeAsString());
    } else {
      PrintBytes(separator + (format == Format::kLines ? ToJson(kv).Line() : EtcdJson(kv)));
      separator = ",";
    }
  }
}

}  // namespace

bool CanReadInPages(const etcdserverpb::RangeRequest& request) {
  const bool in_key_order = request.sort_target() == etcdserverpb::RangeRequest::KEY &&
                            request.sort_order() != etcdserverpb::RangeRequest::DESCEND;
  const bool filters = request.min_create_revision() != 0 || request.max_create_revision() != 0 ||
                       request.min_mod_revision() != 0 || request.max_mod_revision() != 0;
  return !request.range_end().empty() && !request.count_only() && in_key_order && !filters;
}

Status PrintInPages(const RangeReader& read, etcdserverpb::RangeRequest request, const ConnectionArguments& connection,
                    const PrintStyle& style) {
  DCHECK(CanReadInPages(request));
  const Format format = FormatOf(connection);
  const std::int64_t limit = request.limit() > 0 ? request.limit() : std::numeric_limits<std::int64_t>::max();
  std::int64_t printed = 0;
  std::int64_t page_keys = kFirstPageKeys;
  std::int64_t page_keys_max = kPageKeysMax;
  Envelope envelope;

  // The caller reports a failure of standard output.
  while (std::ferror(stdout) == 0) {
    request.set_limit(std::min(page_keys, limit - printed));
    const Result<etcdserverpb::RangeResponse> page = read(request);
    const bool too_large = page.status().code() == StatusCode::kResourceExhausted && !IsAway(page.status());
    if (too_large && request.limit() > 1) {
      page_keys_max = request.limit() / 2;
      page_keys = page_keys_max;
      continue;
    }
    RETURN_IF_ERROR(page.status());

    const bool is_first = printed == 0;
    printed += page->kvs_size();
    const bool is_last = !page->more() || page->kvs().empty() || printed >= limit;
    if (is_first && is_last) {
      if (!PrintMessage(*page, connection)) Print(*page, style);
      break;
    }
    if (is_first) {
      if (request.revision() == 0) request.set_revision(page->header().revision());
      envelope = EnvelopeOf(*page, page->count() > limit, format);
      PrintBytes(envelope.head);
    }
    PrintPageKeys(*page, is_first, format, style);
    if (is_last) break;

    request.set_key(page->kvs().rbegin()->key() + '\0');
    const std::int64_t fitting = kPageBytes * page->kvs_size() / static_cast<std::int64_t>(page->ByteSizeLong());
    page_keys = std::clamp<std::int64_t>(fitting, 1, page_keys_max);
  }
  PrintBytes(envelope.tail);
  return Status::Ok();
}

}  // namespace quorate::cli::etcdctl
