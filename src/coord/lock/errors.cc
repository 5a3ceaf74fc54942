#include "coord/lock/errors.h"

#include "base/hex.h"
#include "coord/errors.h"

namespace quorate::coord {
namespace {

constexpr std::size_t kQuotedBytesMax = 100;
constexpr std::size_t kCycleTicketsMax = 12;  // Clients accept error messages of only a few KiB.

std::string Quote(std::string_view bytes, bool utf8) {
  std::string out = "\"";
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    const bool within_character = utf8 && (byte & 0xc0) == 0x80;
    if (out.size() > kQuotedBytesMax && !within_character) return out + "...\"";
    if (byte < ' ' || byte == 0x7f || (byte > 0x7f && !utf8)) {
      out += "\\x" + Hex(byte, 2);
      continue;
    }
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  return out + '"';
}

}  // namespace

std::string QuoteName(std::string_view text) {
  return Quote(text, true);
}
std::string QuoteKey(std::string_view bytes) {
  return Quote(bytes, false);
}

std::string Describe(const Ticket& ticket) {
  return "ticket " + std::to_string(ticket.id) + (ticket.owner.empty() ? "" : " of " + QuoteName(ticket.owner));
}

std::string DescribeCycle(const std::vector<const Ticket*>& cycle) {
  std::string text = Describe(*cycle.front());
  for (std::size_t at = 1; at < cycle.size(); at += 2) {
    if (at > kCycleTicketsMax) return text + ", and so on over " + std::to_string(cycle.size() / 2) + " locks";
    text += at == 1 ? " waits for lock " : ", who waits for lock ";
    text += QuoteName(cycle[at]->lock) + ", held by " + Describe(*cycle[at]);
  }
  return text;
}

Status CheckSize(std::string_view field_name, std::string_view text, std::size_t min, std::size_t max) {
  if (text.size() >= min && text.size() <= max) return {};
  return Status::InvalidArgument("quorate: " + std::string(field_name) + " must have " + std::to_string(min) + " to " +
                                 std::to_string(max) + " bytes, and has " + std::to_string(text.size()));
}

Status CheckLockName(std::string_view lock) {
  return CheckSize("a lock's name", lock, 1, kLockNameBytesMax);
}

namespace errors {

Status LockBusy(const Ticket& holder) {
  return Make(Reason::kLockBusy, StatusCode::kAlreadyExists,
              "quorate: lock " + QuoteName(holder.lock) + " is held by " + Describe(holder));
}
Status WaitTimedOut(const Ticket& waiter) {
  return Make(Reason::kLockBusy, StatusCode::kAlreadyExists,
              "quorate: lock " + QuoteName(waiter.lock) + " was held by others for all the time that was to be waited");
}
Status Deadlock(const std::string& cycle) {
  return Make(Reason::kDeadlock, StatusCode::kAborted, "quorate: deadlock: " + cycle);
}
Status TicketEnded(std::string_view lock, const std::string& reason) {
  return Make(Reason::kTicketEnded, StatusCode::kNotFound,
              "quorate: the ticket for lock " + QuoteName(lock) + " has ended: " + reason);
}
Status TicketUnknown(std::string_view lock) {
  return TicketEnded(lock, "it neither holds nor waits");
}
Status TicketNotOwned(const Ticket& ticket) {
  return Make(Reason::kTicketOfAnother, StatusCode::kPermissionDenied,
              "quorate: ticket " + std::to_string(ticket.id) + " is of another session, lock or user");
}
Status LockLimit(std::size_t limit, std::string_view resource) {
  return Make(Reason::kLockLimit, StatusCode::kResourceExhausted,
              "quorate: there are " + std::to_string(limit) + " " + std::string(resource) + ", which is the limit");
}
Status TooManyPartitions(std::size_t limit) {
  return Make(Reason::kLockLimit, StatusCode::kResourceExhausted,
              "quorate: all locks together can have at most " + std::to_string(limit) + " partitions");
}
Status PartitionedAndOtherMode(std::string_view lock, bool is_partitioned) {
  const char* const state = is_partitioned ? " is in use with partitions" : " is in use without partitions";
  return Status::InvalidArgument("quorate: lock " + QuoteName(lock) + state + ", so choose another name");
}
Status OtherPlaces(const Ticket& refused, std::uint32_t places_in_use) {
  const std::string in_use = QuoteName(refused.lock) + " is in use with " + std::to_string(places_in_use);
  const std::string requested = std::to_string(refused.places);
  if (refused.mode == LockMode::kSemaphore)
    return Status::InvalidArgument("quorate: semaphore " + in_use + " places, not " + requested);
  return Status::InvalidArgument("quorate: lock " + in_use + " partitions, not " + requested +
                                 ": the number can change only when no worker remains");
}
Status Fenced(const std::string& reason, Revision given, Revision current) {
  const auto text = [](Revision token) { return token == 0 ? "none" : std::to_string(token); };
  return Make(Reason::kFenced, StatusCode::kFailedPrecondition,
              "quorate: fenced: " + reason + ": token given " + text(given) + ", token current " + text(current));
}

}  // namespace errors
}  // namespace quorate::coord
