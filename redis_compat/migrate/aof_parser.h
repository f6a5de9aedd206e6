#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "store/base/result.h"

namespace cloakroom {

/// An incremental parser for the commands and annotations of a Redis append-only file:
///
///   #TS:1700000000\r\n*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n
///
/// Unlike RequestParser, it checks each byte outside a value as soon as it has it. So input that it
/// calls incomplete is a valid beginning, which a killed Redis may have left.
class AofParser {
 public:
  /// Parses the command or annotation at the front of `input`. After incomplete input, the next
  /// call must get the same bytes again, although they may have moved in memory.
  ///   args     receives a command's arguments, which point into `input`; an annotation has none
  ///   returns  the size of the command or annotation, or 0 if `input` ends within it
  ///   errors   kInvalid  no further bytes can make `input` valid
  [[nodiscard]] Result<size_t> Next(std::string_view input, std::vector<std::string_view>& args);

  /// If the input has ended within a value, the input size at which that value ends. Otherwise 0.
  [[nodiscard]] size_t BytesNeeded() const { return needed_bytes_; }
  /// The name of the unfinished command in `input`, or "" if that is incomplete too.
  [[nodiscard]] std::string_view FirstArg(std::string_view input) const {
    return args_.empty() ? std::string_view() : input.substr(args_[0].offset, args_[0].size);
  }

 private:
  struct Arg {
    size_t offset;
    size_t size;
  };

  // The unfinished command.
  size_t position_ = 0;  // the offset of the first line that is not parsed
  uint64_t arg_count_ = 0;
  std::vector<Arg> args_;
  size_t needed_bytes_ = 0;
};

}  // namespace cloakroom
