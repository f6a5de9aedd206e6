#include "store/cluster/rows/row_mail.h"

namespace cloakroom {

void RowMail::Send(NodeId to, NodeMessageKind kind, std::string item, bool when_safe) {
  if (!when_safe) return Pack({to, kind}, item);
  const uint64_t record = context_.shard.last_change();
  context_.shard.HurryToSafe(record);
  unsafe_.push_back({{to, kind}, record, std::move(item)});
}

void RowMail::Pack(const Address& address, std::string_view item) {
  constexpr size_t kMessageBytes = 64 << 10;
  std::string& message = ready_[address];
  if (!message.empty() && message.size() + item.size() > kMessageBytes)
    context_.peers.post(address.first, address.second, std::exchange(message, {}));
  message += item;
}

void RowMail::Flush() {
  while (!unsafe_.empty() && context_.shard.HasReached(AckLevel::kSafe, unsafe_.front().record)) {
    Pack(unsafe_.front().address, unsafe_.front().item);
    unsafe_.pop_front();
  }
  for (const auto& [address, message] : std::exchange(ready_, {}))
    context_.peers.post(address.first, address.second, message);
}

void RowMail::Clear() {
  unsafe_.clear();
  ready_.clear();
}

}  // namespace cloakroom
