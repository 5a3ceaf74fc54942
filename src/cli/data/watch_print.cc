#include "cli/data/watch_print.h"

#include "toolkit/fields.h"
#include "toolkit/output.h"

namespace quorate::cli {

std::string WatchEtcdJson(const etcdserverpb::WatchResponse& response) {
  std::string events;
  for (const mvccpb::Event& event : response.events()) events += (events.empty() ? "" : ",") + EtcdJson(event);
  return "{\"Header\":" + EtcdJson(response.header()) + ",\"Events\":[" + events +
         "],\"CompactRevision\":" + std::to_string(response.compact_revision()) +
         ",\"Canceled\":" + (response.canceled() ? "true" : "false") +
         ",\"Created\":" + (response.created() ? "true" : "false") + "}";
}

std::vector<std::string> EventVariables(const mvccpb::Event& event, std::int64_t revision) {
  const bool put = event.type() == mvccpb::Event::PUT;
  return {"ETCD_WATCH_REVISION=" + std::to_string(revision),
          std::string("ETCD_WATCH_EVENT_TYPE=\"") + (put ? "PUT\"" : "DELETE\""),
          "ETCD_WATCH_KEY=" + GoQuoted(event.kv().key()), "ETCD_WATCH_VALUE=" + GoQuoted(event.kv().value())};
}

}  // namespace quorate::cli
