// Fuzzes the reply reader. If it accepts a reply, the reply scanner must find the same length.

#include <cstdint>
#include <string_view>

#include "redis_compat/resp/reply_reader.h"
#include "redis_compat/resp/reply_scanner.h"
#include "store/base/check.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using cloakroom::ReplyScanner;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  for (const std::string_view text : cloakroom::ScalarsOf(input))
    CHECK(input.find(text) != input.npos);
  const auto elements = cloakroom::EncodedElements(input);
  const auto tree = cloakroom::ParseReplyTree(input);
  if (!tree) return 0;
  const ReplyScanner::Step step = ReplyScanner().Next(input);
  CHECK(step.status == ReplyScanner::Status::kEnd && step.consumed == size);
  CHECK(input.starts_with('|') || elements.size() == tree->elements.size());
  return 0;
}
