#include "load/cas_keys.h"

#include <utility>

#include "load/fill.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kNoiseOffsets = 4 << 20;

}  // namespace

CasKeys::CasKeys(std::uint64_t keys, std::size_t value_bytes)
    : value_bytes_(value_bytes), noise_(FillValue(0, 0, kNoiseOffsets + value_bytes)), keys_(keys) {
  request_.add_compare()->set_target(etcdserverpb::Compare::MOD);
  request_.add_success();
  request_.add_failure();
}

std::string_view CasKeys::ValueFor(std::uint64_t random) const {
  return std::string_view(noise_).substr(random % kNoiseOffsets, value_bytes_);
}

std::uint64_t CasKeys::Take(std::uint64_t random) {
  std::swap(available_.at(random % available_.size()), available_.back());
  const std::uint64_t key = available_.back();
  available_.pop_back();
  return key;
}

std::string CasKeys::Encode(std::uint64_t key, const std::string& name, std::uint64_t random) {
  request_.mutable_compare(0)->set_key(name);
  request_.mutable_compare(0)->set_mod_revision(keys_.at(key).revision);
  etcdserverpb::PutRequest& put = *request_.mutable_success(0)->mutable_request_put();
  put.set_key(name);
  put.mutable_value()->assign(ValueFor(random));
  request_.mutable_failure(0)->mutable_request_range()->set_key(name);
  return request_.SerializeAsString();
}

std::string CasKeys::Check(std::uint64_t key, std::string_view response, Revision floor) {
  if (!response_.ParseFromArray(response.data(), static_cast<int>(response.size()))) return "cannot be read";
  if (response_.succeeded()) {
    SetRevision(key, last_revision());
    return last_revision() > floor ? "" : "revision not above an earlier one";
  }
  if (response_.responses_size() != 1 || response_.responses(0).response_range().kvs_size() != 1)
    return "key not found";
  SetRevision(key, response_.responses(0).response_range().kvs(0).mod_revision());
  return keys_.at(key).uncertain ? "" : "compare failed";
}

}  // namespace quorate::cli
