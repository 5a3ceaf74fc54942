// Provides the license texts of Quorate and of every library that is linked into it. The build generates the definition
// with tools/make-notices.
#pragma once

namespace quorate::cli {

const char* Licenses();

}  // namespace quorate::cli
