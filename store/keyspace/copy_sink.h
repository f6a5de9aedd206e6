#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "store/base/time.h"
#include "store/table/element.h"
#include "store/table/entry.h"

namespace cloakroom {

struct StatePart;

/// Puts what a LiveCopier sends into the language of the copy. Views are valid during the call.
/// Where a function takes a deadline of the key, kNoDeadline leaves the key's as it is.
class CopySink {
 public:
  virtual void Delete(uint32_t db, std::string_view key) = 0;
  /// Replaces a key by the string in `entry`, with its deadline.
  virtual void PutString(uint32_t db, const Entry& entry) = 0;
  /// Announces changes to a large value that the copy must have already, whole or in part.
  virtual void WillAmend(uint32_t db, const Entry& entry) = 0;
  /// Overwrites bytes of a string, which is created if absent.
  virtual void PutBytes(uint32_t db, std::string_view key, uint64_t offset, std::string_view bytes,
                        TimeMs deadline) = 0;

  /// Begins to put elements into a collection, which is created if absent. `entry` is valid until
  /// EndElements. There may be no element.
  virtual void BeginElements(uint32_t db, const Entry& entry) = 0;
  /// Returns how many bytes the elements since BeginElements take.
  virtual size_t AddElement(const Element& element) = 0;
  virtual void EndElements(TimeMs deadline) = 0;
  virtual void RemoveElement(uint32_t db, const Entry& entry, std::string_view name) = 0;

  /// Replaces `removed` elements of a list, from `index` on, with `elements`. `removed` is 0 only
  /// if `index` is.
  virtual void SpliceList(uint32_t db, std::string_view key, size_t index, size_t removed,
                          std::span<const std::string_view> elements) = 0;
  /// Removes all elements of a list but `kept`, at least one, from `first` on.
  virtual void TrimList(uint32_t db, std::string_view key, size_t first, size_t kept) = 0;

  /// Sends the present value of a session, a revocation, a policy or a user's history.
  virtual void PutSessionPart(const StatePart& part) = 0;

 protected:
  ~CopySink() = default;
};

}  // namespace cloakroom
