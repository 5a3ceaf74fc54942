// The files of a node that `quorate init` or `quorate join` has set up, below its --tls-dir.
//
// One of them remembers the cluster's listed keys. A node needs its peers' keys before it has read its keyspace, and
// without a quorum. The file is only a copy: the list itself is in the system group (coord/space/types.h).
//
// The functions that take a directory block. Any thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "coord/space/types.h"
#include "node/authority/certificate_authority.h"

namespace quorate::server {

inline constexpr char kListedKeysFile[] = "listed-keys";

struct KeyList {
  std::uint64_t version = 0;  // That of the PlacementPolicy which had these keys.
  std::vector<coord::ListedKey> keys = {};
};

std::string EncodeKeyList(const KeyList& list);
Result<KeyList> DecodeKeyList(std::string_view encoded);

// Returns an empty list if there is no file yet.
Result<KeyList> ReadKeyList(const std::string& tls_dir);
// Replaces a file in `directory` atomically and durably.
Status ReplaceFile(const std::string& directory, const std::string& name, std::string_view content);

Result<CertificateAuthority> LoadClusterCa(const std::string& tls_dir);
// Returns a certificate that serves the node's client ports, and both ends of its peer links.
KeyPairPem IssueNodeCertificate(const CertificateAuthority& ca, const std::string& name, const std::string& host);
// Returns the fingerprint of the first certificate in `pem`.
Result<std::string> FingerprintOfPem(const std::string& pem);

}  // namespace quorate::server
