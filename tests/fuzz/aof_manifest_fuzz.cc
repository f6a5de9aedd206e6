// A manifest names only files in its own directory, whatever its text is. If these names are
// written and parsed again, they are the same.

#include <cstdint>
#include <string>
#include <string_view>

#include "redis_compat/migrate/aof_manifest.h"
#include "redis_compat/resp/inline_args.h"
#include "store/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using cloakroom::ParseAofManifest;
  const auto files = ParseAofManifest({reinterpret_cast<const char*>(data), size});
  if (!files) return 0;
  CHECK(!files->empty());
  std::string text;
  for (const std::string& file : *files) {
    CHECK(!file.empty() && file != ".." && file.find('/') == file.npos);
    text += "file ";
    cloakroom::AppendQuoted(text, file);
    text += " seq " + std::to_string(text.size()) + " type i\n";
  }
  const auto again = ParseAofManifest(text);
  CHECK(again && *again == *files);
  return 0;
}
