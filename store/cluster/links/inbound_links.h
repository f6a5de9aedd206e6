#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string_view>
#include <utility>

#include "store/cluster/links/stream_multiplexer.h"

namespace cloakroom {

/// The connections on which other nodes forward clients to this node. Fences connections that their
/// senders have abandoned, so that a request never runs after its retry.
class InboundLinks {
 public:
  /// `label` is the newest label on the channel's connection, if the sender has sent any.
  using Accepted = std::function<void(StreamPtr channel, std::string_view greeting,
                                      const std::optional<LinkLabel>& label)>;

  InboundLinks(Scheduler& scheduler, Accepted accepted)
      : scheduler_(scheduler), accepted_(std::move(accepted)) {}

  void Add(StreamPtr stream);

 private:
  struct Link {
    StreamMultiplexerPtr channels;  // nullptr: closed, but the label still fences others
    std::optional<LinkLabel> label;
  };
  using Place = std::list<Link>::iterator;

  void OnLabel(Place link, const LinkLabel& label);
  void OnBroken(Place link);

  Scheduler& scheduler_;
  const Accepted accepted_;
  std::list<Link> links_;  // closed links are ordered by closing time
};

}  // namespace cloakroom
