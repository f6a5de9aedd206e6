#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "store/base/check.h"
#include "store/cluster/failover/memory_scan.h"
#include "store/cluster/logins/login_message.h"
#include "store/cluster/logins/user_message.h"
#include "store/cluster/rpc/row_message.h"
#include "store/cluster/slots/slot_message.h"
#include "store/op/op_reader.h"
#include "store/op/session_history_op.h"
#include "store/op/session_place_op.h"
#include "store/rows/user_row.h"

// Decodes any bytes as messages between shards, and as the ops in them. What was decoded must be
// the same after it is encoded and decoded again. The first byte chooses the form.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace cloakroom;
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 10) {
    case 0:
      if (const auto message = DecodeSlotsMessage(input)) {
        const std::string again = Encode(*message);
        CHECK(DecodeSlotsMessage(again)->ops == message->ops);
      }
      break;
    case 1:
      if (const auto answer = DecodeSlotsAnswer(input))
        CHECK(DecodeSlotsAnswer(Encode(*answer))->attempt == answer->attempt);
      break;
    case 2:
      if (const auto message = DecodeLoginMessage(input)) {
        const std::string again = Encode(*message);
        CHECK(DecodeLoginMessage(again)->op == message->op);
      }
      break;
    case 3:
      if (const auto answer = DecodeLoginAnswer(input))
        CHECK(DecodeLoginAnswer(Encode(*answer))->made.evicted == answer->made.evicted);
      break;
    case 5:
      if (const auto message = DecodeUserMessage(input))
        CHECK(DecodeUserMessage(Encode(*message))->handles == message->handles);
      break;
    case 6:
      if (const auto answer = DecodeUserAnswer(input))
        CHECK(DecodeUserAnswer(Encode(*answer))->sessions == answer->sessions);
      break;
    case 7:
      if (const auto report = DecodeSlotsReport(input))
        CHECK(*DecodeSlotsReport(Encode(*report)) == *report);
      static_cast<void>(DecodeNodeMemory(input));
      break;
    case 8:
      if (const auto requests = DecodeRowRequests(input))
        for (const RowRequest& each : *requests)
          CHECK(DecodeRowRequests(Encode(each))->front() == each && each.slot() < kAllSlotCount);
      break;
    case 9:
      if (const auto answers = DecodeRowAnswers(input))
        for (const RowAnswer& each : *answers) {
          CHECK(DecodeRowAnswers(Encode(each))->front() == each);
          static_cast<void>(UserRow(each.text).Has("web", ""));
        }
      break;
    default: {
      OpReader reader(input);
      for (Op op; reader.Next(op);) {
        SessionPlaceOp place;
        PlacedParts parts;
        UserRevokedOp revoked;
        if (op.kind == kOpSessionPlace && Decode(op, place, parts)) {
          WriteBatch batch;
          Add(batch, place);
          OpReader again(batch.bytes());
          Op same;
          SessionPlaceOp its_place;
          PlacedParts its_parts;
          CHECK(again.Next(same) && Decode(same, its_place, its_parts));
          CHECK(its_place.key == place.key && its_place.user == place.user);
        }
        if (op.kind == kOpUserRevoked) static_cast<void>(Decode(op, revoked));
        if (EndedSession record; op.kind == kOpSessionEnded && Decode(op, record))
          CHECK(ViewEnded(EncodeEnded(record)).order() == record.order());
        if (SessionForgetOp forget; op.kind == kOpSessionForget)
          static_cast<void>(Decode(op, forget));
      }
    }
  }
  return 0;
}
