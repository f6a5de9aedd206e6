#include "redis_compat/cluster/script_exchange.h"

#include <algorithm>

#include "redis_compat/script/sha1_text.h"
#include "store/base/check.h"
#include "store/base/inject_bug.h"
#include "store/cluster/topology/heartbeats.h"

namespace cloakroom {
namespace {

constexpr int64_t kPollUs = 1'000'000;  // the interval between background requests for scripts
constexpr int64_t kLookAtPeersUs = 50'000;
// A script counts toward the rate limit on sharing once for each block of this size.
constexpr size_t kBytesOfOneShare = 4096;
constexpr size_t kUnsharedMax = 100;
constexpr size_t kSearchedMax = 4096;  // the maximum number of hashes in one search

}  // namespace

void ScriptExchange::Attach(uint64_t run, JobTable& jobs, Events events) {
  run_ = run;
  // Start at a random number, so that answers to the previous process match no request.
  last_question_ = run / 2;
  jobs_ = &jobs;
  events_ = std::move(events);
}

void ScriptExchange::Learn(const Topology& newest, NodeId self) {
  const bool is_on = newest.Find(self) != nullptr;
  std::erase_if(peers_, [&](const auto& each) { return !is_on || !newest.Find(each.first); });
  for (const TopologyNode& node : newest.nodes) {
    if (!is_on || node.id == self) continue;
    const auto [peer, is_new] = peers_.try_emplace(node.id);
    peer->second.is_standby = node.standby;
    if (!is_new) continue;
    // Poll only the voters for scripts, because they have nearly all of them. Another node's script
    // list is read only after it shares a script, or during a search.
    const bool has_link = HasNode(newest.voters, node.id) || HasNode(newest.voters, self);
    if (!has_link && !IsFullMesh(newest)) peer->second.ask_us = INT64_MAX;
  }
  DCHECK(!peers_.contains(self) && (is_on || peers_.empty()));
  due_us_ = 0;
}

const std::string* ScriptExchange::Find(std::string_view sha) const {
  const ScriptLibrary::Entry* const entry = library_.Find(sha);
  return entry == nullptr ? nullptr : &entry->text;
}

const std::string* ScriptExchange::Compiled(std::string_view sha) const {
  return is_flushed_ ? nullptr : events_.compiled(sha);
}

// Scripts from this node's clients

void ScriptExchange::RecordRun(std::string_view sha, std::string_view text, uint64_t& mark) {
  if (mark > library_.additions()) [[likely]]
    return;
  const ScriptLibrary::Entry* const known = library_.Find(sha);
  if (known != nullptr && known->renew_at > library_.additions()) {
    mark = known->renew_at;
    return;
  }
  // Scripts that run repeatedly have their own burst allowance, which one-off scripts cannot use
  // up.
  const bool is_first = std::exchange(mark, 1) == 0;
  if (MayAnnounce(is_first ? 1 : 2)) {
    Announce(text, false);
    mark = library_.additions() + ScriptLibrary::kRenewAfter;
  } else if (is_first) {
    if (unshared_.size() == kUnsharedMax) unshared_.pop_front();
    unshared_.emplace_back(sha);
  }
}

void ScriptExchange::Share(std::string_view text, bool keep) {
  const Sha1Text sha = Sha1TextOf(text);
  const ScriptLibrary::Entry* const known = library_.Find({sha.data(), sha.size()});
  if (known != nullptr && (known->kept || !keep)) return;
  if (MayAnnounce(1))
    Announce(text, keep);
  else
    library_.Add(text, keep, true);  // other nodes fetch the script at their next poll
}

bool ScriptExchange::MayAnnounce(int64_t bursts) const {
  return paid_until_us_ - clock_.MonotonicUs() < bursts * kBurst * kShareUs;
}

/// Sends a script to all nodes immediately, ahead of the reply to its client. A large script is
/// only announced, and the nodes fetch it.
void ScriptExchange::Announce(std::string_view text, bool keep) {
  const int64_t now_us = clock_.MonotonicUs();
  const size_t shares = 1 + std::min(text.size(), ScriptLibrary::kPageBytes) / kBytesOfOneShare;
  paid_until_us_ = std::max(paid_until_us_, now_us) + static_cast<int64_t>(shares) * kShareUs;
  const ScriptLibrary::Entry* const entry = library_.Add(text, keep, true);
  if (entry == nullptr) return;
  ScriptMessage news{.run = run_, .flushed = flushed_};
  news.page.has_more = text.size() > ScriptLibrary::kPageBytes;
  if (!news.page.has_more) news.page.pieces = {{text, entry->kept}};
  const std::string payload = EncodeScriptMessage(news);
  for (const auto& [node, peer] : peers_)
    if (!peer.IsUnreachable(now_us)) events_.post(node, NodeMessageKind::kScripts, payload);
}

JobId ScriptExchange::Search(std::vector<std::string> shas) {
  if (peers_.empty()) return kNoJob;
  DCHECK(jobs_ != nullptr);  // Attach must have been called
  shas.resize(std::min(shas.size(), kSearchedMax));
  searches_.push_back({++last_search_, jobs_->Begin(), std::move(shas)});
  due_us_ = 0;
  return searches_.back().job;
}

JobId ScriptExchange::Flush() {
  // Numbering flushes by the wall clock makes a flush effective even if this node has missed
  // earlier ones. A flush that cannot be sent to any node must not remove the scripts that they
  // receive later.
  const auto wall_us = static_cast<uint64_t>(std::max<int64_t>(clock_.WallUs(), 0));
  Forget(peers_.empty() ? flushed_ : std::max(flushed_ + 1, wall_us));
  return Search({});
}

void ScriptExchange::Forget(uint64_t flushed) {
  DCHECK(flushed >= flushed_ || flushed_ == UINT64_MAX);  // a flush is never undone
  flushed_ = flushed;
  library_.Clear();
  unshared_.clear();
}

// Requests to other nodes

void ScriptExchange::Work(int64_t now_us) {
  due_us_ = now_us + kLookAtPeersUs;
  for (; !unshared_.empty() && MayAnnounce(1); unshared_.pop_back())
    if (const std::string* const text = Compiled(unshared_.back()); text && !Find(unshared_.back()))
      Announce(*text, false);
  for (auto at = searches_.begin(); at != searches_.end();) {
    const bool is_over = IsOver(*at, now_us);
    if (is_over) jobs_->End(at->job, Result<void>());
    at = is_over ? searches_.erase(at) : std::next(at);
  }
  const uint64_t newest = searches_.empty() ? 0 : searches_.back().number;
  for (auto& [node, peer] : peers_)
    if (now_us >= peer.ask_us || (peer.question == 0 && peer.answered < newest))
      Ask(node, peer, now_us);
}

bool ScriptExchange::IsOver(const OpenSearch& search, int64_t now_us) const {
  const auto is_here = [this](const std::string& sha) { return Find(sha) != nullptr; };
  if (!search.shas.empty() && std::ranges::all_of(search.shas, is_here)) return true;
  return std::ranges::all_of(peers_, [&](const auto& each) {
    const Peer& peer = each.second;
    return peer.answered >= search.number || peer.is_standby || peer.IsUnreachable(now_us);
  });
}

void ScriptExchange::Ask(NodeId node, Peer& peer, int64_t now_us) {
  if (peer.question == 0) {
    peer.question = ++last_question_;
    peer.unreachable_us = now_us + kPatienceUs;
  }
  peer.ask_us = now_us + kPatienceUs;
  ScriptMessage question{.run = run_,
                         .flushed = flushed_,
                         .number = peer.question,
                         .search = peer.received,
                         .list_run = peer.run,
                         .wants_all = peer.wants_all,
                         .page = {.offset = peer.partial.size(), .next = peer.next}};
  for (const OpenSearch& search : searches_) {
    if (search.number <= peer.received || question.page.pieces.size() >= kSearchedMax) continue;
    question.search = search.number;
    for (const std::string& sha : search.shas) question.page.pieces.push_back({sha});
  }
  events_.post(node, NodeMessageKind::kAskScripts, EncodeScriptMessage(question));
}

// Messages from other nodes

void ScriptExchange::OnMessage(const NodeMessage& message) {
  const bool asks = message.kind == NodeMessageKind::kAskScripts;
  if (!asks && message.kind != NodeMessageKind::kScripts) return;
  const auto sender = peers_.find(message.from);
  const Result<ScriptMessage> read = DecodeScriptMessage(message.payload);
  if (sender == peers_.end() || !read) return;
  due_us_ = 0;
  Peer& peer = sender->second;
  // When a peer restarts, its script list is read again from the start. An answer from the new
  // process already starts there.
  const bool answers = !asks && read->number != 0;
  if (peer.run != read->run)
    peer = {
        .run = read->run, .question = answers ? peer.question : 0, .is_standby = peer.is_standby};
  if (read->flushed > flushed_) {
    Forget(read->flushed);
    is_flushed_ = true;
  }
  if (asks) return Answer(message.from, *read);
  if (answers) return TakeAnswer(peer, *read);
  std::string none;
  if (read->flushed == flushed_) static_cast<void>(TakePage(read->page, none));
  if (read->page.has_more && peer.question == 0) peer.ask_us = 0;
}

/// Answers a request for scripts. A script that the peer is searching for moves to the end of the
/// list, unless the peer will reach it anyway.
void ScriptExchange::Answer(NodeId node, const ScriptMessage& question) {
  const bool goes_on = question.list_run == run_;
  const uint64_t next = goes_on ? question.page.next : 0;
  const bool all = !goes_on || question.wants_all;
  for (const ScriptPage::Piece& sha : question.page.pieces) {
    const ScriptLibrary::Entry* const entry = library_.Find(sha.bytes);
    if (entry != nullptr && entry->serial >= next && (all || entry->is_own)) continue;
    if (const std::string* const text = entry != nullptr ? &entry->text : Compiled(sha.bytes))
      library_.Add(*text, false, true);
  }
  events_.post(node, NodeMessageKind::kScripts,
               EncodeScriptMessage({.run = run_,
                                    .flushed = flushed_,
                                    .number = question.number,
                                    .search = question.search,
                                    .page = library_.Read(next, question.page.offset, all)}));
}

void ScriptExchange::TakeAnswer(Peer& peer, const ScriptMessage& answer) {
  if (answer.number != peer.question) return;
  peer.question = 0;
  peer.ask_us = 0;
  if (answer.flushed != flushed_) return;  // the next request tells the peer about the flush
  const bool fits = TakePage(answer.page, peer.partial);
  peer.next = answer.page.next + (fits ? 0 : 1);
  peer.received = answer.search;
  if (answer.page.has_more) return;
  peer.answered = answer.search;
  peer.wants_all = false;
  peer.ask_us = clock_.MonotonicUs() + kPollUs * static_cast<int64_t>(peers_.size());
}

/// Adds the scripts of a page. `partial` carries a script that spans pages from one call to the
/// next. Returns false if the last script is incomplete and its remainder is not needed.
bool ScriptExchange::TakePage(const ScriptPage& page, std::string& partial) {
  std::string text = std::exchange(partial, {});
  if (page.offset == 0) text.clear();
  if (page.offset != text.size() || InjectBug(Bug::kForgetsScripts)) return !page.is_cut;
  for (const ScriptPage::Piece& piece : page.pieces) {
    text += piece.bytes;
    if (page.is_cut && &piece == &page.pieces.back()) break;
    library_.Add(text, piece.kept, false);
    text.clear();
  }
  if (text.size() > library_.bytes_max()) return false;
  partial = std::move(text);
  return true;
}

}  // namespace cloakroom
