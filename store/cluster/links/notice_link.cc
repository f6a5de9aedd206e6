#include "store/cluster/links/notice_link.h"

#include <functional>
#include <utility>

namespace cloakroom {

NoticeLink::NoticeLink(Clock& clock, const LinkHandshake::Env& env, const LinkIdentity& self,
                       LinkHandshake::Target target)
    : clock_(clock),
      handshake_(env, self, std::move(target), std::bind_front(&NoticeLink::Connected, this)) {}

void NoticeLink::Connected(Result<NodeConnection> made) {
  is_lost_ = !made;
  if (is_lost_) return;
  MessageLinkEvents& events = *this;
  link_ = std::make_unique<MessageLink>(clock_, *std::move(made), true, space_, events);
  Send(std::exchange(waiting_, {}));
}

void NoticeLink::Send(std::string notice) {
  waiting_ = std::move(notice);
  if (link_ == nullptr) return;
  if (const std::string_view fault = link_->FindFault(); !fault.empty()) return Lost(*link_, fault);
  if (!waiting_.empty() && link_->ready()) {
    link_->Add(waiting_);
    link_->Flush();
  }
}

void NoticeLink::Lost(MessageLink& /*link*/, std::string_view /*reason*/) {
  link_.reset();
  is_lost_ = true;
}

}  // namespace cloakroom
