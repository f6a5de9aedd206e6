#include "store/cluster/node/primary_relay.h"

#include <iterator>
#include <utility>

#include "store/base/check.h"

namespace cloakroom {

void PrimaryRelay::Accept(StreamPtr stream, const TopologyNode& primary) {
  DCHECK(primary.id != links_.identity().node);
  ways_.emplace_back();
  const auto way = std::prev(ways_.end());
  way->relay = std::make_unique<StreamRelay>(std::move(stream), [this, way] { ways_.erase(way); });
  way->connecting = links_.Open(primary.link_address(), primary.id, LinkUse::kCommands,
                                [this, way](Result<StreamPtr> made) {
                                  const ConnectingPtr ended = std::move(way->connecting);
                                  if (made)
                                    way->relay->Join(*std::move(made));
                                  else
                                    ways_.erase(way);
                                });
}

}  // namespace cloakroom
