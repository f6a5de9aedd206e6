#include "client/cli/copy_in/source.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>

#include "redis_compat/migrate/redis_nodes.h"
#include "store/base/hash.h"
#include "store/base/log.h"

namespace cloakroom::copy_in {
namespace {

// Clocks within this tolerance count as equal, because network latency can explain the difference.
constexpr TimeMs kSameClockMs = 500;
constexpr int kRedirectsMax = 5;

}  // namespace

Source::Source(const Endpoint& endpoint)
    : endpoint_(endpoint), known_{{endpoint.host, static_cast<uint16_t>(endpoint.port)}} {}

Peer& Source::PeerAt(const PeerAddress& address) {
  Endpoint endpoint = endpoint_;
  endpoint.host = address.host;
  endpoint.port = address.port;
  return peers_.try_emplace({address.host, address.port}, std::move(endpoint)).first->second;
}

Result<void> Source::Greet(TimeMs target_ms) {
  Peer& node = PeerAt(known_.front());
  TRY(const TimeMs source_ms, node.Time());
  TRY(const std::string info, node.Text({"INFO"}));
  if (!InfoField(info, "cloakroom_version").empty())
    return Fail(Code::kInvalid, "the source {} is a Cloakroom, and must be a Redis or Valkey",
                node.name());
  is_cluster_ = InfoField(info, "cluster_enabled") == "1";
  const bool same_clock = std::abs(source_ms - target_ms) <= kSameClockMs;
  absolute_ = same_clock && InfoNumber(info, "redis_version") >= 7;  // Redis 7 added PEXPIRETIME
  if (!same_clock)
    Log(LogLevel::kWarning,
        "The clock of the source is {} ms ahead of the target's. Keys keep their TTL, but expiry "
        "times of hash fields are off by that much",
        source_ms - target_ms);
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
    if (endpoint_.tls && !node.hostname.empty()) node.address.host = node.hostname;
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

Result<std::map<uint32_t, uint64_t>> Source::SizesOf(const PeerAddress& primary) {
  constexpr std::string_view kLine = "\ndb";
  constexpr std::string_view kKeys = ":keys=";
  TRY(const std::string info, PeerAt(primary).Text({"INFO", "keyspace"}));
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

Result<std::string> Source::Scan(const PeerAddress& primary, uint32_t db, std::string_view cursor,
                                 std::vector<std::string>& keys) {
  Peer& node = PeerAt(primary);
  node.Select(db);
  TRY(const ReplyPtr reply, node.Call({"SCAN", cursor, "COUNT", "2000"}));
  const auto parts = PartsOf(*reply);
  if (parts.size() != 2)
    return Fail(Code::kInvalid, "{} sent a SCAN reply without a cursor", node.name());
  for (const redisReply* const key : PartsOf(*parts[1])) keys.emplace_back(TextIn(*key));
  return std::string(TextIn(*parts[0]));
}

Result<void> Source::Fetch(uint32_t db, std::span<const std::string> keys, bool with_payloads,
                           Visit visit) {
  std::vector<Question> questions;
  questions.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i)
    questions.push_back({i, owners_[SlotOf(keys[i])], false});
  for (int redirects = 0; !questions.empty(); ++redirects) {
    if (redirects > kRedirectsMax)
      return Fail(Code::kUnavailable, "the nodes of the source disagree on the owner of slot {}",
                  SlotOf(keys[questions.front().index]));
    for (const Question& question : questions) {
      const auto ask = [&](std::string_view command) {
        if (question.asking) question.node->AddQuiet({"ASKING"});
        question.node->Add({command, keys[question.index]});
      };
      question.node->Select(db);
      ask(absolute_ ? "PEXPIRETIME" : "PTTL");
      if (with_payloads) ask("DUMP");
    }
    for (auto& [address, peer] : peers_) TRY_VOID(peer.Flush());
    std::vector<Question> again;
    for (const Question& question : questions)
      TRY_VOID(TakeAnswer(question, with_payloads, visit, again));
    questions = std::move(again);
  }
  return {};
}

// If a key changes between the TTL and DUMP replies, replication reports it, and it is fetched
// again.
Result<void> Source::TakeAnswer(const Question& question, bool with_payload, Visit visit,
                                std::vector<Question>& again) {
  Peer& node = *question.node;
  TRY(const ReplyPtr expiry, node.Next());
  ReplyPtr payload;
  if (with_payload) {
    TRY(payload, node.Next());
  }
  for (const redisReply* const reply : {payload.get(), expiry.get()}) {
    if (reply == nullptr || reply->type != REDIS_REPLY_ERROR) continue;
    const std::string_view text = TextIn(*reply);
    const bool asking = text.starts_with("ASK ");
    if (!asking && !text.starts_with("MOVED ")) return node.Refusal(*reply);
    TRY(const PeerAddress next,
        ParseNodeAddress(text.substr(text.rfind(' ') + 1), node.endpoint().host));
    again.push_back({question.index, &PeerAt(next), asking});
    return {};
  }
  Value value;
  value.exists = expiry->integer != -2 && (payload == nullptr || payload->type != REDIS_REPLY_NIL);
  value.expiry_ms = expiry->integer == -1 ? 0 : std::max<int64_t>(expiry->integer, 1);
  if (payload != nullptr) value.payload = TextIn(*payload);
  return visit(question.index, value);
}

}  // namespace cloakroom::copy_in
