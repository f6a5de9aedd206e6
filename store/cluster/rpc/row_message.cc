#include "store/cluster/rpc/row_message.h"

#include "store/base/coding.h"
#include "store/op/op_reader.h"

namespace cloakroom {
namespace {

/// Reads a varint, and fails unless it is between `min` and `max`.
template <typename T>
T ReadBetween(ByteReader& in, T min, T max) {
  const uint64_t number = in.Varint();
  if (number < static_cast<uint64_t>(min) || number > static_cast<uint64_t>(max)) in.Fail();
  return in.ok() ? static_cast<T>(number) : min;
}

std::string BeginRowItem(const RowStamp& stamp, uint8_t kind, TimeMs time) {
  std::string out;
  for (const uint64_t number :
       {stamp.version, stamp.number, uint64_t{kind}, static_cast<uint64_t>(time)})
    AppendVarint(out, number);
  return out;
}

void AppendOffer(std::string& out, const ValueOffer& offer) {
  for (const uint64_t number :
       {static_cast<uint64_t>(offer.way), uint64_t{offer.replaces}, uint64_t{offer.waits},
        uint64_t{offer.db}, static_cast<uint64_t>(offer.now), static_cast<uint64_t>(offer.wall)})
    AppendVarint(out, number);
  AppendSized(out, offer.key);
  AppendSized(out, offer.ops);
}

ValueOffer ReadOffer(ByteReader& in) {
  ValueOffer offer{.way = ReadBetween(in, ValueOffer::Way::kRename, ValueOffer::Way::kMember),
                   .replaces = ReadBetween(in, false, true),
                   .waits = ReadBetween(in, false, true),
                   .db = ReadBetween<uint32_t>(in, 0, kUsersDb - 1),
                   .now = ReadBetween<TimeMs>(in, 0, kDeadlineMax),
                   .wall = ReadBetween<TimeMs>(in, 0, kDeadlineMax)};
  offer.key = in.Sized();
  offer.ops = in.Sized();
  OpReader ops(offer.ops);
  for (Op op; ops.Next(op);)
    if (op.ForSessions()) in.Fail();
  if (!ops.ok()) in.Fail();
  return offer;
}

}  // namespace

uint32_t RowRequest::slot() const {
  if (operation == Operation::kClaim || operation == Operation::kRelease || is_of_value())
    return SlotOf(other);
  return SlotIn(operation == Operation::kLookUp ? kUsersDb : kFriendsDb, SlotOf(user));
}

std::string Encode(const RowRequest& request) {
  std::string out =
      BeginRowItem(request.stamp, static_cast<uint8_t>(request.operation), request.row.since);
  AppendVarint(out, static_cast<uint64_t>(request.row.state));
  for (const std::string* const text : {&request.ns, &request.user, &request.other})
    AppendSized(out, *text);
  if (request.operation == RowRequest::Operation::kTakeValue) AppendOffer(out, request.offer);
  return out;
}

std::string Encode(const RowAnswer& answer) {
  std::string out = BeginRowItem(answer.stamp, static_cast<uint8_t>(answer.verdict), answer.wall);
  AppendSized(out, answer.text);
  return out;
}

Result<std::vector<RowRequest>> DecodeRowRequests(std::string_view bytes) {
  std::vector<RowRequest> requests;
  for (ByteReader in(bytes); in.left() > 0;) {
    RowRequest& request = requests.emplace_back();
    request.stamp = {in.Varint(), in.Varint()};
    request.operation =
        ReadBetween(in, RowRequest::Operation::kClaim, RowRequest::Operation::kDropReceipt);
    request.row.since = ReadBetween<TimeMs>(in, 0, kDeadlineMax);
    request.row.state = ReadBetween(in, FriendState::kNone, FriendState::kReceived);
    for (std::string* const text : {&request.ns, &request.user, &request.other}) {
      *text = in.Sized();
      if (text->empty() != (request.is_of_value() && text != &request.other)) in.Fail();
    }
    if (request.operation == RowRequest::Operation::kTakeValue) request.offer = ReadOffer(in);
    if (!in.ok()) return Fail(Code::kDamaged, "a malformed request about rows");
  }
  return requests;
}

Result<std::vector<RowAnswer>> DecodeRowAnswers(std::string_view bytes) {
  std::vector<RowAnswer> answers;
  for (ByteReader in(bytes); in.left() > 0;) {
    RowAnswer& answer = answers.emplace_back();
    answer.stamp = {in.Varint(), in.Varint()};
    answer.verdict = ReadBetween(in, RowAnswer::Verdict::kDone, RowAnswer::Verdict::kLocked);
    answer.wall = ReadBetween<TimeMs>(in, 0, kDeadlineMax);
    answer.text = in.Sized();
    if (!in.ok()) return Fail(Code::kDamaged, "a malformed answer about rows");
  }
  return answers;
}

}  // namespace cloakroom
