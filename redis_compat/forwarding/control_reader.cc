#include "redis_compat/forwarding/control_reader.h"

#include <algorithm>
#include <cstddef>

#include "store/base/check.h"
#include "store/base/coding.h"

namespace cloakroom {
namespace {

constexpr size_t kControlNumberEnd = 1 + sizeof(uint64_t);
constexpr size_t kAmendmentHeaderBytes = kControlNumberEnd + sizeof(uint64_t);

/// The size of the message that `head` begins, or of its header if that is incomplete.
size_t ControlMessageBytes(std::string_view head) {
  if (head.front() == kWriteMark) return 1 + LastWrite::kBytes;
  if (head.front() == kConfirm || head.front() == kExecuted) return kControlNumberEnd;
  if (head.size() < kAmendmentHeaderBytes) return kAmendmentHeaderBytes;
  return kAmendmentHeaderBytes + std::min<uint64_t>(LoadInt<uint64_t>(&head[kControlNumberEnd]),
                                                    SIZE_MAX - kAmendmentHeaderBytes);
}

}  // namespace

std::optional<ControlReader::Message> ControlReader::Read(std::string_view& input) {
  DCHECK(!input.empty() && KindOf(input.front()) != 0);
  std::string_view whole =
      input.substr(0, is_unfinished_ ? ControlMessageBytes(buffer_) - buffer_.size()
                                     : ControlMessageBytes(input));
  input.remove_prefix(whole.size());
  const bool is_buffered = is_unfinished_;
  if (is_buffered) whole = buffer_ += whole;
  is_unfinished_ = whole.size() < ControlMessageBytes(whole);
  if (is_unfinished_) {
    if (!is_buffered) buffer_ = whole;
    return std::nullopt;
  }
  if (whole.front() == kWriteMark) return Message{kWriteMark, 0, whole.substr(1)};
  return Message{whole.front(), LoadInt<uint64_t>(&whole[1]),
                 whole.substr(std::min(whole.size(), kAmendmentHeaderBytes))};
}

}  // namespace cloakroom
