#include "store/cluster/links/inbound_links.h"

#include <algorithm>
#include <string>

#include "store/base/inject_bug.h"

namespace cloakroom {
namespace {

// The limit on remembered inbound links, whose number grows with each restart of a peer.
constexpr size_t kInboundLinksKept = 4096;

}  // namespace

void InboundLinks::Add(StreamPtr stream) {
  const auto link = links_.emplace(links_.end());
  link->channels = StreamMultiplexer::Over(
      scheduler_, std::move(stream),
      {.accepted =
           [this, link](LinkChannelPtr channel, std::string_view greeting) {
             accepted_(std::move(channel), greeting, link->label);
           },
       .broken = [this, link](const std::string& /*reason*/) { OnBroken(link); },
       .labelled = [this, link](const LinkLabel& label) { OnLabel(link, label); }});
}

void InboundLinks::OnLabel(Place link, const LinkLabel& label) {
  if (InjectBug(Bug::kServesAbandonedLink)) return;
  link->label = label;
  if (std::ranges::any_of(
          links_, [&](const Link& other) { return other.label && other.label->Fences(label); })) {
    links_.erase(link);
    return;
  }
  links_.remove_if([&label](const Link& other) {
    if (!other.label || !label.Fences(*other.label)) return false;
    if (other.channels != nullptr) other.channels->Abort();
    return true;
  });
}

void InboundLinks::OnBroken(Place link) {
  if (!link->label) {
    links_.erase(link);
    return;
  }
  link->channels.reset();
  links_.splice(links_.end(), links_, link);
  if (links_.size() > kInboundLinksKept)
    links_.erase(std::ranges::find_if(links_, [](const Link& each) { return !each.channels; }));
}

}  // namespace cloakroom
