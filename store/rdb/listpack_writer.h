#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace cloakroom {

/// Appends a listpack (see compact_form.h) to `out`. Like Redis, it stores canonical decimal
/// strings as integers.
class ListpackWriter {
 public:
  explicit ListpackWriter(std::string& out);
  /// Precondition: the whole listpack stays below 4 GiB.
  void Add(std::string_view element);
  /// Ends the listpack. Call it once.
  void Finish();

 private:
  std::string& out_;
  const size_t start_;
  uint64_t count_ = 0;
};

}  // namespace cloakroom
