#include "store/collections/collection_edit.h"

#include <cstring>
#include <utility>

namespace cloakroom {

void CollectionEdit::Reshape(Encoding encoding, size_t size) {
  if (entry_ == nullptr) {
    entry_ = table_.Insert(key_, type_, encoding, size);
  } else {
    if (entry_->value_size() != size) entry_ = table_.Resize(key_, entry_, size);
    entry_->set_type(type_, encoding);
  }
}

void CollectionEdit::WriteBack(Encoding encoding) {
  const std::string& value = context_.scratch;
  Reshape(encoding, value.size());
  std::memcpy(entry_->value_data(), value.data(), value.size());
}

void CollectionEdit::Shrink(size_t size) {
  if (size != entry_->value_size()) entry_ = table_.Resize(key_, entry_, size);
}

void CollectionEdit::BecomeLarge(std::unique_ptr<Collection> collection) {
  Reshape(Encoding::kTable, sizeof(void*));
  GiveCollection(*entry_, std::move(collection));
}

}  // namespace cloakroom
