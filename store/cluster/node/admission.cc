#include "store/cluster/node/admission.h"

#include <string_view>

#include "store/base/format.h"
#include "store/base/text/matched_replies.h"
#include "store/cluster/links/link_address.h"
#include "store/cluster/links/link_handshake.h"

namespace cloakroom {
namespace {

// Every connection attempt succeeds or fails within this time.
constexpr TimeMs kAnswerMs = LinkHandshake::kLimitMs + 1000;
constexpr std::string_view kSameSecret = "All nodes need the same cluster-secret-file";

/// Whether a connection error suggests that the two nodes have different secrets.
bool IsAboutSecret(const Error& trouble) { return trouble.code == Code::kWrongPass; }

}  // namespace

void Admission::Ask(std::vector<PeerAddress> seeds) {
  seeds_ = std::move(seeds);
  asks_since_us_ = clock_.MonotonicUs();
  stays_out_ = false;
}

void Admission::Learn(const Topology& newest, NodeId self) {
  if (newest.Find(self) != nullptr)
    was_member_ = true;
  else if (!was_member_)
    is_new_ = true;
}

std::string Admission::WhyOutside(const Topology* known, NodeId self) const {
  if (known != nullptr && known->Find(self) != nullptr) return {};
  if (known != nullptr && (was_member_ || seeds_.empty()))
    return fmt::format("{} from the cluster. Start it with an empty directory to add it again",
                       kNodeRemoved);
  if (known != nullptr) return "This node is joining the cluster, and waits for the voters";
  if (stays_out_)
    return "This node has data of its own, so it ignores cluster-join. If it is the first node, "
           "`cluster create` creates the cluster with this data. To join a cluster, start it with "
           "an empty directory";
  if (!seeds_.empty()) return WhyNotTakenIn();
  return "This node belongs to no cluster. Create one with `cluster create`, or join one with "
         "`cluster add`";
}

/// An unreachable seed node may belong to a cluster, so in that case the message does not suggest
/// creating one.
std::string Admission::WhyNotTakenIn() const {
  std::string text = "This node is waiting to join a cluster";
  bool any_fails = false;
  bool is_about_secret = false;
  for (const PeerAddress& seed : seeds_) {
    const Error trouble = trouble_with_(seed);
    if (trouble.message.empty()) continue;
    AppendFormat(text, ". {} cannot be reached ({})", AddressText(seed), trouble.message);
    any_fails = true;
    is_about_secret = is_about_secret || IsAboutSecret(trouble);
  }
  if (is_about_secret) AppendFormat(text, ". {}", kSameSecret);
  if (!any_fails && clock_.MonotonicUs() - asks_since_us_ > kAnswerMs * 1000)
    text +=
        ", but the nodes that it contacts belong to none. If there has never been one, run "
        "`cluster create` on one node";
  return text;
}

std::string Admission::WhoHasAnotherSecret(const Topology& known) const {
  std::string text;
  for (const TopologyNode& node : known.nodes)
    if (IsAboutSecret(trouble_with_(node.link_address())))
      AppendFormat(text, "{} {}:{}", text.empty() ? "This node has no secret in common with" : ",",
                   node.host, node.port);
  if (!text.empty()) AppendFormat(text, ". {}", kSameSecret);
  return text;
}

}  // namespace cloakroom
