// Reads and writes the small files of a data directory. Each consists of a magic string that includes the format
// version, the fields, and a CRC-32C. The functions that take a disk block, and may be called on any thread.
#pragma once

#include <string>
#include <string_view>

#include "base/codec.h"
#include "base/result.h"
#include "env/disk.h"

namespace quorate::server {

// Appends the checksum to the magic and fields in `w`.
std::string Seal(Writer w);
// Returns the fields, or DATA_LOSS with the file's `name` if it is damaged or has another magic.
Result<std::string_view> Unseal(std::string_view content, std::string_view magic, const std::string& name);

// Replaces the file atomically and durably.
Status WriteWhole(env::Disk& disk, const std::string& name, std::string_view content);
Result<std::string> ReadWhole(env::Disk& disk, const std::string& name);

}  // namespace quorate::server
