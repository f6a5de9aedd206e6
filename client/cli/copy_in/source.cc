#include "client/cli/copy_in/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>

#include "redis_compat/migrate/redis_nodes.h"
#include "store/base/hash.h"
#include "store/base/log.h"
#include "store/uv/uv_clock.h"

namespace cloakroom::copy_in {
namespace {

// Clocks within this tolerance count as equal, because network latency can explain the difference.
constexpr TimeMs kSameClockMs = 500;
constexpr int kRedirectsMax = 5;
constexpr uint32_t kProbedDatabasesMax = 1024;
constexpr uint32_t kNoDatabase = INT32_MAX;

}  // namespace

Source::Source(const Endpoint& endpoint)
    : endpoint_(endpoint), known_{{endpoint.host, static_cast<uint16_t>(endpoint.port)}} {}

Peer& Source::PeerAt(const PeerAddress& address) {
  const AddressKey key{address.host, address.port};
  if (const auto found = peers_.find(key); found != peers_.end()) return found->second;
  const bool is_given = address.host == endpoint_.host && address.port == endpoint_.port;
  Endpoint endpoint =
      is_given ? endpoint_ : DiscoveredEndpoint(endpoint_, address.host, address.port);
  return peers_.try_emplace(key, std::move(endpoint), Peer::Options{.no_touch = true})
      .first->second;
}

Peer& Source::OwnerOf(std::string_view key) { return *owners_[SlotOf(key)]; }

bool Source::has_same_clock() const { return skew_ms_ && std::abs(*skew_ms_) <= kSameClockMs; }

Result<void> Source::Greet(std::optional<TimeMs> target_ms) {
  Peer& node = PeerAt(known_.front());
  TRY(const std::optional<TimeMs> source_ms, node.Time());
  TRY(const std::string info, node.Info());
  if (!InfoField(info, "cloakroom_version").empty())
    return Fail(Code::kInvalid, "the source {} is a Cloakroom, and must be a Redis or Valkey",
                node.name());
  if (source_ms && target_ms) skew_ms_ = *source_ms - *target_ms;
  if (skew_ms_ && !has_same_clock())
    Log(LogLevel::kWarning,
        "The clock of the source is {} ms ahead of the target's. Keys keep their TTL, but expiry "
        "times of hash fields are off by that much",
        *skew_ms_);
  is_cluster_ = InfoField(info, "cluster_enabled") == "1";
  if (InfoField(info, "cluster_enabled").empty()) {
    TRY(const ReplyPtr nodes, node.CallIfAllowed({"CLUSTER", "NODES"}));
    is_cluster_ = nodes != nullptr && !TextIn(*nodes).empty();
  }
  if (is_cluster_) return Discover();
  primaries_ = known_;
  ids_ = {node.name()};
  owners_.assign(kSlotCount, &node);
  return {};
}

Result<void> Source::Discover() {
  if (!is_cluster_) return {};
  Result<void> done;
  for (size_t left = known_.size(); left > 0; --left) {
    done = DiscoverAt(PeerAddress(known_.front()));
    if (done) break;
    std::rotate(known_.begin(), known_.begin() + 1, known_.end());
  }
  return done;
}

Result<void> Source::DiscoverAt(const PeerAddress& address) {
  Peer& asked = PeerAt(address);
  TRY(const std::string text, asked.Text({"CLUSTER", "NODES"}));
  Result<RedisNodes> view = ParseRedisNodes(text, address.host);
  if (!view) return Fail(view.error().code, "{}: {}", asked.name(), view.error().message);
  // If another cluster took over a source address, following it would delete all copied keys.
  const auto is_known = [this](const RedisNodes::Node& node) {
    return std::ranges::count(ids_, node.id) > 0;
  };
  if (!ids_.empty() && std::ranges::none_of(view->nodes, is_known))
    return Fail(Code::kUnavailable, "{} has joined another cluster", asked.name());
  known_ = {address};
  primaries_.clear();
  ids_.clear();
  std::vector<Peer*> peers;
  for (RedisNodes::Node& node : view->nodes) {
    // With TLS, connect by hostname so that the certificate matches.
    if (!node.hostname.empty()) {
      std::string other_host = node.hostname;
      if (endpoint_.tls) std::swap(other_host, node.address.host);
      aliases_[{other_host, node.address.port}] = node.address;
    }
    if (node.address != address) known_.push_back(node.address);
    if (node.is_primary) primaries_.push_back(node.address);
    ids_.push_back(node.id);
    peers.push_back(&PeerAt(node.address));
  }
  std::ranges::sort(ids_);
  owners_.clear();
  for (const uint32_t owner : view->owners) owners_.push_back(peers[owner]);
  return {};
}

// The last queried node may have an outdated view of the cluster, so the next query goes to
// another.
void Source::Close() {
  for (auto& [address, peer] : peers_) peer.Close();
  std::rotate(known_.begin(), known_.begin() + 1, known_.end());
}

Result<Source::Offset> Source::OffsetOf(const PeerAddress& primary) {
  Peer& node = PeerAt(primary);
  TRY(const std::string info, node.Text({"INFO", "replication"}));
  if (is_cluster_ && InfoField(info, "role") != "master")
    return Fail(Code::kUnavailable, "{} is no longer a primary", node.name());
  if (InfoField(info, "master_link_status") == "down")
    return Fail(Code::kUnavailable, "{} is a replica that has lost its primary", node.name());
  return Offset{std::string(InfoField(info, "master_replid")),
                InfoNumber(info, "master_repl_offset")};
}

Result<std::map<uint32_t, uint64_t>> Source::ReportedSizes(const PeerAddress& primary) {
  constexpr std::string_view kLine = "\ndb";
  constexpr std::string_view kKeys = ":keys=";
  TRY(const std::string info, PeerAt(primary).Info("keyspace"));
  const char* const end = info.data() + info.size();
  std::map<uint32_t, uint64_t> sizes;
  for (size_t at = info.find(kLine); at != info.npos; at = info.find(kLine, at + 1)) {
    uint32_t db = 0;
    const char* const rest = std::from_chars(info.data() + at + kLine.size(), end, db).ptr;
    if (std::string_view(rest, end).starts_with(kKeys))
      std::from_chars(rest + kKeys.size(), end, sizes[db]);
  }
  return sizes;
}

Result<Source::Databases> Source::ProbeDatabases(const PeerAddress& primary) {
  Peer& node = PeerAt(primary);
  Databases found;
  // A server that accepts any number ignores SELECT.
  TRY(const ReplyPtr impossible, node.SelectNow(kNoDatabase));
  if (impossible->type != REDIS_REPLY_ERROR) return found;
  for (uint32_t db = 1; db < kProbedDatabasesMax; ++db) {
    TRY(const ReplyPtr selected, node.SelectNow(db));
    if (selected->type == REDIS_REPLY_ERROR) {
      found.is_complete = !TextIn(*selected).starts_with("NOPERM");
      break;
    }
    TRY(const ReplyPtr page, node.Call({"SCAN", "0", "COUNT", "1"}));
    const auto parts = PartsOf(*page);
    if (parts.size() != 2 || TextIn(*parts[0]) != "0" || parts[1]->elements > 0)
      found.used.insert(db);
  }
  return found;
}

// A hosted service may omit that section of INFO.
Result<std::map<uint32_t, uint64_t>> Source::DatabaseSizes(const PeerAddress& primary) {
  TRY(auto sizes, ReportedSizes(primary));
  if (!sizes.empty()) return sizes;
  TRY(const Databases found, ProbeDatabases(primary));
  for (const uint32_t db : found.used) sizes[db] = 0;
  return sizes;
}

Result<PeerAddress> Source::RedirectedTo(const redisReply& reply, const Peer& sender) const {
  const std::string_view text = TextIn(reply);
  TRY(const PeerAddress address,
      ParseNodeAddress(text.substr(text.rfind(' ') + 1), sender.endpoint().host));
  const auto alias = aliases_.find({address.host, address.port});
  return alias == aliases_.end() ? address : alias->second;
}

Result<void> Source::Ask(uint32_t db, std::span<const Query> queries, TakeReply take) {
  if (queries.empty()) return {};
  UvClock clock;
  const int64_t began_us = clock.MonotonicUs();
  TRY_VOID(AskOwners(db, queries, take));
  const int64_t elapsed_us = clock.MonotonicUs() - began_us;
  latency_us_ = std::min(latency_us_, elapsed_us);
  busy_us_ += elapsed_us - latency_us_;
  return {};
}

Result<void> Source::AskOwners(uint32_t db, std::span<const Query> queries, TakeReply take) {
  struct Question {
    const Query* query;
    Peer* node;
    bool asking;  // the slot is migrating to `node`
  };
  std::vector<Question> questions;
  questions.reserve(queries.size());
  for (const Query& query : queries) questions.push_back({&query, &OwnerOf(query.key), false});
  Result<void> refused;
  for (int redirects = 0; !questions.empty() && refused; ++redirects) {
    if (redirects > kRedirectsMax)
      return Fail(Code::kUnavailable, "the nodes of the source disagree on the owner of slot {}",
                  SlotOf(questions.front().query->key));
    for (const auto& [query, node, asking] : questions) {
      node->Select(db);
      if (asking) node->AddQuiet({"ASKING"});
      node->Add(query->args);
    }
    for (auto& [address, peer] : peers_) TRY_VOID(peer.Flush());
    for (const auto& [query, node, asking] : std::exchange(questions, {})) {
      TRY(const ReplyPtr reply, node->Next());
      const std::string_view text = TextIn(*reply);
      if (IsAnswer(*reply)) {
        TRY_VOID(take(query->index, *reply));
      } else if (text.starts_with("ASK ") || text.starts_with("MOVED ")) {
        TRY(const PeerAddress next, RedirectedTo(*reply, *node));
        questions.push_back({query, &PeerAt(next), text.starts_with("ASK ")});
      } else {
        tl::unexpected<Error> refusal = node->Refusal(*reply);
        if (refusal.value().code == Code::kUnavailable) return refusal;
        refused = Fail(Code::kNoAuth, "{}", refusal.value().message);
      }
    }
  }
  return refused;
}

}  // namespace cloakroom::copy_in
