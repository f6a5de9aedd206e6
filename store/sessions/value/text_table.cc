#include "store/sessions/value/text_table.h"

namespace cloakroom {
namespace {

constexpr size_t kBytesPerText = 128;  // the approximate memory overhead

}  // namespace

std::optional<uint32_t> TextTable::Use(std::string_view text) {
  auto it = ids_.find(text);
  if (it == ids_.end()) {
    if (ids_.size() >= kTextsMax) return std::nullopt;
    if (free_.empty()) {
      free_.push_back(static_cast<uint32_t>(texts_.size()));
      texts_.emplace_back();
    }
    const uint32_t id = free_.back();
    free_.pop_back();
    texts_[id] = std::make_unique<Text>(Text{std::string(text), 0});
    it = ids_.emplace(texts_[id]->text, id).first;
    bytes_ += kBytesPerText + text.size();
  }
  ++texts_[it->second]->uses;
  return it->second;
}

void TextTable::Release(uint32_t id) {
  CHECK(id < texts_.size() && texts_[id] != nullptr && texts_[id]->uses > 0);
  if (--texts_[id]->uses > 0) return;
  bytes_ -= kBytesPerText + texts_[id]->text.size();
  ids_.erase(texts_[id]->text);
  texts_[id].reset();
  free_.push_back(id);
}

}  // namespace cloakroom
