#include "import/consul/snapshot_file.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>

#include "frontend/consul/migration/snapshot_decoder.h"
#include "frontend/consul/routes/archive.h"

namespace quorate::cli::consul {
namespace {

Result<SnapshotContents> DecodeSnapshotFile(const std::string& path, const std::string& datacenter) {
  constexpr std::size_t kPieceBytes = 256 << 10;
  std::ifstream file(path, std::ios::binary);
  if (!file) return Status::NotFound(std::strerror(errno));

  SnapshotContents contents;
  frontend::consul::ArchiveReader archive;
  frontend::consul::migration::SnapshotDecoder decoder(datacenter);
  while (!archive.verified()) {
    if (archive.needs_input()) {
      std::string piece(kPieceBytes, '\0');
      file.read(piece.data(), kPieceBytes);
      if (file.bad()) return Status::Internal(std::strerror(errno));
      archive.Feed(piece.substr(0, static_cast<std::size_t>(file.gcount())));
    }
    ASSIGN_OR_RETURN(const std::string state, archive.Read());
    if (frontend::consul::Input(archive.meta())["ID"].Text().starts_with("quorate-"))
      return Status::InvalidArgument("Quorate saved this snapshot: restore it with `consul snapshot restore`");
    RETURN_IF_ERROR(decoder.Add(state, &contents.records));
  }
  RETURN_IF_ERROR(decoder.Finish(&contents.records));

  // The header has the last index that changed a record. Clients may have seen that of the metadata.
  contents.index = std::max(decoder.last_index(), frontend::consul::Input(archive.meta())["Index"].Unsigned());
  contents.datacenter = decoder.source();
  return contents;
}

}  // namespace

Result<SnapshotContents> ReadConsulSnapshot(const std::string& path, const std::string& datacenter) {
  Result<SnapshotContents> contents = DecodeSnapshotFile(path, datacenter);
  if (contents.ok()) return contents;
  return Status(contents.status().code(), path + ": " + contents.status().message());
}

}  // namespace quorate::cli::consul
