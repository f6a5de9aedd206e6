#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "store/base/time.h"
#include "store/table/element.h"

namespace cloakroom {

/// Owns copies of elements, for use after the callback that received them has returned.
class ElementBuffer {
 public:
  void Add(const Element& element) {
    bytes_.append(element.name).append(element.value);
    held_.push_back({element.name.size(), element.value.size(), element.deadline});
  }
  /// The elements in the order of Add. Their views are valid until the buffer changes.
  [[nodiscard]] std::vector<Element> View() const {
    std::vector<Element> elements;
    elements.reserve(held_.size());
    std::string_view rest = bytes_;
    for (const Held& each : held_) {
      elements.push_back({rest.substr(0, each.name_bytes),
                          rest.substr(each.name_bytes, each.value_bytes), each.deadline});
      rest.remove_prefix(each.name_bytes + each.value_bytes);
    }
    return elements;
  }
  void Clear() {
    bytes_.clear();
    held_.clear();
  }
  [[nodiscard]] size_t size() const { return held_.size(); }
  /// The size of all names and values.
  [[nodiscard]] size_t size_bytes() const { return bytes_.size(); }

 private:
  struct Held {
    size_t name_bytes;
    size_t value_bytes;
    TimeMs deadline;
  };

  std::string bytes_;
  std::vector<Held> held_;
};

}  // namespace cloakroom
