#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "redis_compat/clients/connection.h"
#include "redis_compat/forwarding/gathering.h"
#include "redis_compat/forwarding/primary_channel.h"
#include "store/cluster/topology/topology.h"

namespace cloakroom {

class Forwarding;

/// The channels of one client to the primaries of the shards, and the order of the replies that
/// come through them. A client gets its replies in the order of its requests, whichever shard is
/// faster.
class ClientRoute {
 public:
  ClientRoute(Forwarding& forwarding, Connection& connection)
      : forwarding_(forwarding), connection_(connection) {}
  ClientRoute(const ClientRoute&) = delete;
  ClientRoute& operator=(const ClientRoute&) = delete;

  /// The channel to the primary of `shard`, which is made if there is none.
  [[nodiscard]] PrimaryChannel& To(ShardId shard);
  [[nodiscard]] const std::vector<std::unique_ptr<PrimaryChannel>>& channels() const {
    return channels_;
  }
  /// The channel whose primary watches keys for the client, or nullptr.
  [[nodiscard]] PrimaryChannel* watching() const;
  /// Whether all requests are answered.
  [[nodiscard]] bool idle() const;
  [[nodiscard]] size_t unanswered() const;
  /// Has the client continue when at most `requests` are not answered.
  void ContinueAt(size_t requests) { continue_at_ = requests; }

  /// Notes SlotRouter::moves when a request is sent.
  void NoteMoves(uint64_t moves) { moves_ = moves; }
  [[nodiscard]] uint64_t moves() const { return moves_; }
  /// Notes that the client writes, to whichever shard.
  void NoteWrite() { has_written_ = true; }
  /// Called before WAIT. Has those who will answer it know what the client has lost. If it has
  /// written since the last WAIT, it is not told again.
  ///   is_here  this node is the primary of its shard
  ///   returns  false: the replies to earlier requests must come first
  [[nodiscard]] bool BeforeWait(bool is_here);
  /// The connection will have another route, or none.
  void Detach() { connection_.route = nullptr; }

  // Several replies for one request.

  /// The next requests with parts belong to `gathering`.
  void Gather(std::unique_ptr<Gathering> gathering) { gathering_ = std::move(gathering); }
  [[nodiscard]] Gathering* gathering() const { return gathering_.get(); }

  // For the channels.

  /// The place of the reply to a request that is being added to `channel`. 0: replies come in order
  /// by themselves, because one channel is in use.
  [[nodiscard]] uint32_t TakeTicket(const PrimaryChannel& channel);
  /// Gives the requests of `channel` tickets, because some of them go to other channels.
  void GiveTickets(PrimaryChannel& channel);
  /// Drops what has come of the reply to a request that will be answered anew.
  void Restart(const ForwardedRequests::Request& request);
  /// Where a reply waits for its turn. nullptr: its turn has come, and the client gets it.
  [[nodiscard]] std::string* Early(uint32_t ticket);
  /// The whole reply has come.
  void EndTicket(uint32_t ticket);
  /// The replies that wait for their turn.
  [[nodiscard]] size_t early_bytes() const { return early_bytes_; }
  /// Called after replies were added to the client's output, or requests removed.
  void Report();

 private:
  struct Ticket {
    std::string text;
    bool ended = false;
  };
  void EndGathering();

  Forwarding& forwarding_;
  Connection& connection_;
  std::vector<std::unique_ptr<PrimaryChannel>> channels_;
  std::unique_ptr<Gathering> gathering_;
  std::deque<Ticket> tickets_;
  uint32_t first_ticket_ = 1;
  size_t early_bytes_ = 0;
  size_t continue_at_ = 0;
  uint64_t moves_ = 0;
  bool has_written_ = false;  // since the last WAIT
};

}  // namespace cloakroom
