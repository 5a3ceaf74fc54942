// The command encoding. Version 3 is written. Versions 1 and 2 are read from old logs, and from peers of version 0.9.0:
//
//   1: version (1 byte) | cluster time (8, fixed) | wall time (8, fixed) | rest of the envelope | kind (1 byte) | body
//   2: as 1, with the ballot of the leader that wrote the clocks right behind them (number and owner, 8 and 8, fixed).
//      Written only where a leader's commands may come late (consensus::Leadership)
//   3: version | cluster time | wall time | the leader's ballot, or zeros | fields | 0 (1 byte) | kind | body
//
// The clocks stand at fixed places right after the version, so that the leader can write them into a command that is
// encoded already. Everything else is varints and length-prefixed bytes. A field is its id (varint), the length of its
// bytes (varint) and the bytes; ids rise, and what is as by default is left out. So an unknown field is a newer
// build's, and its id is above all that are known: an odd one stays with the command when it is encoded anew, an even
// one is passed over. tests: command_test.cc and bytes_test.cc hold golden bytes.
#include "coord/command.h"

#include <array>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/codec.h"
#include "coord/fields.h"

namespace quorate::coord {
namespace {

constexpr std::uint8_t kFormatVersion = 1;
constexpr std::uint8_t kFormatVersionOfLeader = 2;
constexpr std::uint8_t kFormatVersionOfFields = 3;
constexpr std::size_t kClocksEnd = 17;
constexpr std::size_t kLeaderEnd = 33;

// Fields of version 3. On disk: never reused.
enum class Field : std::uint8_t {
  kEnd = 0,
  kGroup = 1,
  kSession = 3,
  kSequence = 5,
  kIdempotencyId = 7,
  kPrincipal = 9,
  kAuthRevision = 11,
  kFences = 13,
  kTraceId = 14,
  kForce = 15,
  kUnused = 16,  // Skipped, as in older builds.
  kOrigin = 17,
};
constexpr auto kFieldMax = static_cast<std::uint64_t>(Field::kOrigin);

// One function for each kind, in the order of CommandBody.
template <class... Each>
constexpr auto Encoders(Kinds<Each...>) {
  return std::array<void (*)(const CommandBody&, Writer*), sizeof...(Each)>{[](const CommandBody& body, Writer* out) {
    const auto& one = *std::get_if<typename Each::Body>(&body);
    if constexpr (requires { EncodeBody(one, out); }) {
      EncodeBody(one, out);
    } else {
      EncodeFields(one, out);
    }
  }...};
}
constexpr auto kEncoders = Encoders(AllKinds());

// One for each number that a kind has.
using BodyDecoder = void (*)(BodyReader*, CommandBody*);
template <class... Each>
constexpr auto Decoders(Kinds<Each...>) {
  std::array<BodyDecoder, 256> decoders{};
  const auto add = [&decoders](std::uint8_t number, BodyDecoder decoder) {
    if (number == 0 || decoders[number] != nullptr) throw "each kind has a number of its own";  // does not compile
    decoders[number] = decoder;
  };
  (add(Each::kRules.number,
       [](BodyReader* in, CommandBody* body) {
         auto* one = &body->emplace<typename Each::Body>();
         if constexpr (requires { DecodeBody(in, one); }) {
           DecodeBody(in, one);
         } else {
           DecodeFields(in, one);
         }
       }),
   ...);
  return decoders;
}
constexpr auto kDecoders = Decoders(AllKinds());

// Versions 1 and 2 have no room for an origin. It takes the place of the idempotency id, which no build interprets.
constexpr std::string_view kOriginMark = "\xffrom";

std::string EncodeOrigin(const Origin& origin) {
  Writer out(2 + origin.caller.size() + origin.address.size());
  out.PutBytes(origin.caller);
  out.PutBytes(origin.address);
  if (!origin.reason.empty()) out.PutBytes(origin.reason);  // Older builds ignore what follows the address.
  return std::move(out).Take();
}

// Older builds accept any bytes here, and all builds must execute the same commands, so this cannot fail.
Origin DecodeOrigin(std::string_view bytes) {
  Reader in(bytes);
  return {std::string(in.GetBytes()), std::string(in.GetBytes()), std::string(in.GetBytes())};
}

class Encoder {
 public:
  explicit Encoder(std::size_t reserve) : out_(reserve) {}

  void Head(const Envelope& envelope) {
    out_.Put8(kFormatVersionOfFields);
    out_.Put64(envelope.cluster_time_ns);
    out_.Put64(static_cast<std::uint64_t>(envelope.wall_time_ns));
    out_.Put64(envelope.leader.number);
    out_.Put64(envelope.leader.owner.value);
    if (envelope.group != GroupId(1)) PutField(Field::kGroup, envelope.group.value);
    if (envelope.session) PutField(Field::kSession, envelope.session.value);
    if (envelope.sequence != 0) PutField(Field::kSequence, envelope.sequence);
    if (!envelope.idempotency_id.empty()) PutField(Field::kIdempotencyId, envelope.idempotency_id);
    if (!envelope.principal.empty()) PutField(Field::kPrincipal, envelope.principal);
    if (envelope.auth_revision != 0) PutField(Field::kAuthRevision, envelope.auth_revision);
    if (!envelope.fences.empty()) {
      Writer fences;
      PutFences(envelope.fences, &fences);
      PutField(Field::kFences, fences.str());
    }
    if (envelope.trace_id != 0) PutField(Field::kTraceId, envelope.trace_id);
    if (envelope.force) {
      Writer force;
      force.PutBytes(envelope.force->who);
      force.PutBytes(envelope.force->why);
      PutField(Field::kForce, force.str());
    }
    if (envelope.origin) PutField(Field::kOrigin, EncodeOrigin(*envelope.origin));
    for (const NewerField& field : envelope.newer_fields) {
      out_.PutVarint(field.id);
      out_.PutBytes(field.bytes);
    }
    out_.Put8(static_cast<std::uint8_t>(Field::kEnd));
  }
  void Skip(std::size_t bytes) { out_.PutRaw(std::string(bytes, '\0')); }
  void Body(const CommandBody& body) {
    out_.Put8(RulesOf(body).number);
    kEncoders[body.index()](body, &out_);
  }
  std::string Take() && { return std::move(out_).Take(); }

 private:
  static void PutFences(const std::vector<Fence>& fences, Writer* out) {
    out->PutVarint(fences.size());
    for (const Fence& fence : fences) {
      out->PutVarint(fence.space);
      out->PutBytes(fence.lock);
      out->PutSigned(fence.granted);
    }
  }
  void PutField(Field field, std::string_view bytes) {
    out_.Put8(static_cast<std::uint8_t>(field));
    out_.PutBytes(bytes);
  }
  void PutField(Field field, std::uint64_t number) {
    out_.Put8(static_cast<std::uint8_t>(field));
    out_.Put8(static_cast<std::uint8_t>(VarintSize(number)));
    out_.PutVarint(number);
  }

  Writer out_;
};

class Decoder {
 public:
  explicit Decoder(const Bytes& memory) : in_(memory), size_(memory.size()) {}

  Status Run(Command& command) {
    const std::uint8_t version = in_.Get8();
    if (!in_.ok()) return Status::DataLoss("command: empty");
    if (version < kFormatVersion || version > kFormatVersionOfFields) {
      return Status(StatusCode::kUnimplemented, "command: format version " + std::to_string(version) +
                                                    " is unknown to this build, which knows " +
                                                    std::to_string(kFormatVersionOfFields));
    }
    if (version == kFormatVersionOfFields) {
      HeadOfFields(&command.envelope);
    } else {
      Head(version == kFormatVersionOfLeader, &command.envelope);
    }
    const std::uint8_t kind = in_.Get8();
    if (in_.ok()) {
      if (kDecoders[kind] == nullptr) {
        return Status(StatusCode::kUnimplemented,
                      "command: kind " + std::to_string(kind) + " is unknown to this build");
      }
      kDecoders[kind](&in_, &command.body);
    }
    if (!in_.Done()) return Status::DataLoss("command: malformed, of " + std::to_string(size_) + " bytes");
    return {};
  }

 private:
  void Head(bool leader, Envelope* envelope) {
    envelope->cluster_time_ns = in_.Get64();
    envelope->wall_time_ns = static_cast<std::int64_t>(in_.Get64());
    if (leader) {
      envelope->leader.number = in_.Get64();
      envelope->leader.owner = ReplicaId(in_.Get64());
      if (envelope->leader == consensus::Ballot()) in_.Fail();
    }
    envelope->group = in_.GetId<GroupId>();
    envelope->session = in_.GetId<SessionId>();
    envelope->sequence = in_.GetVarint();
    envelope->idempotency_id = in_.GetBytes();
    if (envelope->idempotency_id.starts_with(kOriginMark))
      envelope->origin = DecodeOrigin(std::exchange(envelope->idempotency_id, {}).substr(kOriginMark.size()));
    envelope->principal = in_.GetBytes();
    envelope->auth_revision = in_.GetVarint();
    GetFences(&in_, &envelope->fences);
    envelope->trace_id = in_.GetVarint();
  }

  void HeadOfFields(Envelope* envelope) {
    envelope->cluster_time_ns = in_.Get64();
    envelope->wall_time_ns = static_cast<std::int64_t>(in_.Get64());
    envelope->leader.number = in_.Get64();
    envelope->leader.owner = ReplicaId(in_.Get64());
    std::uint64_t last = 0;
    for (std::uint64_t id = in_.GetVarint(); id != 0; id = in_.GetVarint()) {
      if (id <= last) return in_.Fail();
      last = id;
      const std::string_view bytes = in_.GetBytes();
      if (id <= kFieldMax) {
        KnownField(static_cast<Field>(id), bytes, envelope);
      } else if (id % 2 == 1) {
        envelope->newer_fields.push_back({id, std::string(bytes)});
      }
    }
  }

  void KnownField(Field field, std::string_view bytes, Envelope* envelope) {
    Reader in(bytes);
    switch (field) {
      case Field::kGroup:
        envelope->group = in.GetId<GroupId>();
        break;
      case Field::kSession:
        envelope->session = in.GetId<SessionId>();
        break;
      case Field::kSequence:
        envelope->sequence = in.GetVarint();
        break;
      case Field::kIdempotencyId:
        envelope->idempotency_id = bytes;
        return;
      case Field::kPrincipal:
        envelope->principal = bytes;
        return;
      case Field::kAuthRevision:
        envelope->auth_revision = in.GetVarint();
        break;
      case Field::kFences:
        GetFences(&in, &envelope->fences);
        break;
      case Field::kTraceId:
        envelope->trace_id = in.GetVarint();
        break;
      case Field::kForce:
        envelope->force = Force{std::string(in.GetBytes()), std::string(in.GetBytes())};
        break;
      case Field::kOrigin:
        envelope->origin = DecodeOrigin(bytes);
        return;
      case Field::kUnused:
        return;
      default:
        in.Fail();  // a number that nothing has ever had
    }
    if (!in.Done()) in_.Fail();
  }

  static void GetFences(Reader* in, std::vector<Fence>* fences) {
    fences->resize(in->GetCount(3));
    for (Fence& fence : *fences) {
      fence.space = in->GetVarint();
      fence.lock = in->GetBytes();
      fence.granted = in->GetSigned();
    }
  }

  BodyReader in_;
  const std::size_t size_;
};

// Counts the puts of the branch for success, which has nearly all large values.
std::size_t SizeHintOf(const TxnRequest& txn) {
  constexpr std::size_t kKeyCopies = 3;  // Kubernetes also compares the key, and reads it in the other branch.
  constexpr std::size_t kOperationBytes = 32;
  std::size_t bytes = 0;
  for (const RequestOp& operation : txn.success) {
    if (const auto* put = std::get_if<PutRequest>(&operation))
      bytes += kOperationBytes + kKeyCopies * put->key.size() + put->value.size();
  }
  return bytes;
}

std::size_t SizeHint(const CommandBody& body) {
  constexpr std::size_t kEnvelopeBytes = 64;
  if (const auto* put = std::get_if<PutRequest>(&body)) return kEnvelopeBytes + put->key.size() + put->value.size();
  if (const auto* txn = std::get_if<TxnRequest>(&body)) return kEnvelopeBytes + SizeHintOf(*txn);
  if (const auto* change = std::get_if<ChangeConsul>(&body)) return kEnvelopeBytes + change->operations.size();
  return kEnvelopeBytes;
}

}  // namespace

std::shared_ptr<EncodedBody> EncodeBodyAhead(const CommandBody& body, std::size_t envelope_bytes) {
  const bool has_values = std::holds_alternative<PutRequest>(body) || std::holds_alternative<TxnRequest>(body);
  if (!has_values || SizeHint(body) <= Bytes::kInlineMax) return nullptr;  // The entry would be a copy anyway.

  Encoder encoder(envelope_bytes + SizeHint(body));
  encoder.Skip(envelope_bytes);
  encoder.Body(body);
  return std::make_shared<EncodedBody>(EncodedBody{std::move(encoder).Take(), envelope_bytes});
}

[[gnu::flatten]] std::string EncodeCommand(const Command& command) {
  if (EncodedBody* ahead = command.encoded_body.get(); ahead != nullptr && !ahead->bytes.empty()) {
    Encoder encoder(0);
    encoder.Head(command.envelope);
    const std::string envelope = std::move(encoder).Take();
    ahead->bytes.replace(0, std::exchange(ahead->envelope_bytes, envelope.size()), envelope);
    return std::exchange(ahead->bytes, {});
  }

  constexpr std::size_t kOriginBytes = 64;
  Encoder encoder(SizeHint(command.body) + (command.envelope.origin ? kOriginBytes : 0));
  encoder.Head(command.envelope);
  encoder.Body(command.body);
  return std::move(encoder).Take();
}

Result<Command> DecodeCommand(const Bytes& encoded) {
  Result<Command> decoded{Command()};  // one return, so that it is filled in its place: every command passes here
  if (Status read = Decoder(encoded).Run(*decoded); !read.ok()) decoded = std::move(read);
  return decoded;
}

std::string_view KeyOfPut(std::string_view encoded) {
  static const std::uint8_t put = RulesOf(PutRequest()).number;
  Reader in(encoded);
  if (in.Get8() != kFormatVersionOfFields) return {};
  in.GetRaw(kLeaderEnd - 1);
  while (in.GetVarint() != 0) in.GetBytes();
  return in.Get8() == put ? KeyOfPutBody(&in) : std::string_view();
}

std::int64_t WallTimeOf(std::string_view encoded) {
  std::int64_t wall_ns = 0;
  if (encoded.size() >= kClocksEnd) std::memcpy(&wall_ns, encoded.data() + kClocksEnd - sizeof wall_ns, sizeof wall_ns);
  return wall_ns;
}

void StampCommand(std::string& encoded, std::uint64_t cluster_time_ns, std::int64_t wall_time_ns,
                  consensus::Ballot leader) {
  const std::uint8_t version = encoded.empty() ? 0 : static_cast<std::uint8_t>(encoded[0]);
  const bool has_fields = version == kFormatVersionOfFields;
  const bool has_leader = has_fields || version == kFormatVersionOfLeader;
  CHECK((version == kFormatVersion || has_leader) && encoded.size() >= (has_leader ? kLeaderEnd : kClocksEnd))
      << "not an encoded command: " << encoded.size() << " bytes";
  const bool wants_leader = has_fields || leader != consensus::Ballot();
  if (wants_leader && !has_leader) encoded.insert(kClocksEnd, kLeaderEnd - kClocksEnd, '\0');
  if (!wants_leader && has_leader) encoded.erase(kClocksEnd, kLeaderEnd - kClocksEnd);
  if (!has_fields) encoded[0] = static_cast<char>(wants_leader ? kFormatVersionOfLeader : kFormatVersion);
  // In place, as every command passes here.
  std::size_t at = 1;
  const auto put = [&encoded, &at](std::uint64_t value) {
    std::memcpy(encoded.data() + at, &value, sizeof value);
    at += sizeof value;
  };
  put(cluster_time_ns);
  put(static_cast<std::uint64_t>(wall_time_ns));
  if (wants_leader) {
    put(leader.number);
    put(leader.owner.value);
  }
}

}  // namespace quorate::coord
