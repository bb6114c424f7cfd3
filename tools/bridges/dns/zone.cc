#include "conclave/dns/zone.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <tuple>
#include <utility>

#include <ldns/ldns.h>

#include "conclave/base/text/display.h"
#include "conclave/base/text/format.h"
#include "conclave/base/text/letter_case.h"
#include "conclave/base/text/split.h"
#include "conclave/registry/other_forms.h"

namespace conclave::dns {
namespace {

constexpr std::size_t kHeaderBytes = 12;
constexpr std::size_t kLabelMax = 63;
// Without EDNS, a client accepts 512 bytes. An IPv4 datagram holds at most 65,507 bytes.
constexpr std::int64_t kUdpBytesMin = 512;
constexpr std::int64_t kUdpBytesMax = 65'507;
constexpr std::size_t kTcpBytesMax = 65'535;
// The name in an answer record is compressed to a pointer to the question's name.
constexpr std::size_t kPointerBytes = 2;
// Enough for a question with padding and a signature. ldns parses a record in quadratic time and
// memory, so one maximal datagram would take seconds and gigabytes.
constexpr std::size_t kQueryBytesMax = 1232;
// Longer names are sent uncompressed, because ldns's compression takes cubic time in the labels.
constexpr std::uint8_t kCompressedLabelsMax = 16;
// Some clients use an SRV record for a little longer than its TTL.
constexpr std::chrono::seconds kTargetGrace(5);
constexpr std::chrono::hours kLabelReservation(24);
// HAProxy divides an SRV record's weight by this factor. But the higher a weight is, the more
// requests nginx needs to trust a failed server again. So we use the smallest multiples of the
// factor that preserve the ratios.
constexpr std::int64_t kWeightFactor = 256;

using Packet = std::unique_ptr<ldns_pkt, decltype(&ldns_pkt_free)>;
using WireRecord = std::unique_ptr<ldns_rr, decltype(&ldns_rr_free)>;

std::vector<std::string> labels_of(std::string_view domain) {
  std::vector<std::string> labels;
  while (!domain.empty()) labels.push_back(lower_cased(take_until(domain, '.')));
  return labels;
}

// In a message, a name is a list of labels, each preceded by its length, and ends with 0.
std::vector<std::string> labels_of(const ldns_rdf* name) {
  std::vector<std::string> labels;
  const auto* const bytes = reinterpret_cast<const char*>(ldns_rdf_data(name));
  for (std::size_t at = 0; at < ldns_rdf_size(name) && bytes[at] != 0;) {
    const auto length = static_cast<unsigned char>(bytes[at]);
    labels.push_back(lower_cased(std::string(bytes + at + 1, length)));
    at += length + 1U;
  }
  return labels;
}

std::string label_of(std::string_view text) {
  return registry::dns_label(text).substr(0, kLabelMax);
}

std::set<std::string> labels_of_service(std::string_view name) {
  return {label_of(name), underscored_label(name).substr(0, kLabelMax)};
}

bool is_domain(const std::string& name) {
  const std::vector<std::string> labels = labels_of(name);
  // The limit of 200 bytes leaves room for the labels of a service and an instance.
  return !labels.empty() && name.size() <= 200 &&
         std::ranges::all_of(labels, [](const std::string& label) {
           return !label.empty() && label.size() <= kLabelMax &&
                  registry::dns_label(label) == label;
         });
}

ldns_rdf* name_data(const std::string& name) {
  return ldns_dname_new_frm_str(name.c_str());
}
ldns_rdf* number_data(std::uint16_t number) {
  return ldns_native2rdf_int16(LDNS_RDF_TYPE_INT16, number);
}

bool has_several_questions(std::string_view query) {
  return query[4] != 0 || static_cast<unsigned char>(query[5]) > 1;
}

// The reply to a malformed message: its id and an error code.
std::string format_error(std::string_view query) {
  std::string reply(kHeaderBytes, '\0');
  reply[0] = query[0];
  reply[1] = query[1];
  reply[2] = static_cast<char>(0x80 | (static_cast<unsigned char>(query[2]) & 0x79));
  reply[3] = LDNS_RCODE_FORMERR;
  return reply;
}

}  // namespace

// Builds one reply. ldns does not copy what is added to a packet, and frees it together with the
// packet.
class DnsZone::Reply {
 public:
  Reply(DnsZone& zone, const ldns_pkt& query, std::size_t size_max, std::string_view client)
      : zone_(zone), packet_(ldns_pkt_new(), ldns_pkt_free), size_max_(size_max), client_(client) {
    ldns_pkt_set_id(packet_.get(), ldns_pkt_id(&query));
    ldns_pkt_set_qr(packet_.get(), true);
    ldns_pkt_set_opcode(packet_.get(), ldns_pkt_get_opcode(&query));
    ldns_pkt_set_rd(packet_.get(), ldns_pkt_rd(&query));
    if (ldns_pkt_edns(&query)) {
      ldns_pkt_set_edns_udp_size(packet_.get(),
                                 static_cast<std::uint16_t>(zone.options_.udp_bytes_max));
    }
    const ldns_rr_list* questions = ldns_pkt_question(&query);
    for (std::size_t i = 0; i < ldns_rr_list_rr_count(questions); ++i) {
      ldns_pkt_push_rr(packet_.get(), LDNS_SECTION_QUESTION,
                       ldns_rr_clone(ldns_rr_list_rr(questions, i)));
    }
    size_ = encode_packet().size();
  }

  void refuse(ldns_pkt_rcode code) { ldns_pkt_set_rcode(packet_.get(), code); }
  // The error code BADVERS is 16. The header holds its lower four bits, the EDNS record the others.
  void refuse_version() { ldns_pkt_set_edns_extended_rcode(packet_.get(), 1); }
  void speak_for_the_zone() { ldns_pkt_set_aa(packet_.get(), true); }

  // Adds the SOA record, which tells clients how long they may cache a negative response.
  void add_authority(ldns_pkt_section section) {
    const std::string& domain = zone_.options_.domain;
    const auto period = [](std::uint32_t seconds) {
      return ldns_native2rdf_int32(LDNS_RDF_TYPE_PERIOD, seconds);
    };
    const auto revision = zone_.view_ ? zone_.view_->revision() : 0;
    WireRecord record =
        make(name_data(domain), LDNS_RR_TYPE_SOA,
             {name_data(zone_.options_.name_servers.front()), name_data("hostmaster." + domain),
              ldns_native2rdf_int32(LDNS_RDF_TYPE_INT32, static_cast<std::uint32_t>(revision)),
              period(3600), period(600), period(86'400), period(zone_.options_.ttl_seconds)});
    ldns_pkt_push_rr(packet_.get(), section, record.release());
  }

  void add_name_servers() {
    const std::string own = "ns." + zone_.options_.domain;
    for (const std::string& name : zone_.options_.name_servers) {
      ldns_rdf* const server = name_data(name);
      WireRecord record = make(name_data(zone_.options_.domain), LDNS_RR_TYPE_NS, {server});
      if (name == own && zone_.find("ns") == nullptr) {
        for (const std::string& address : zone_.options_.own_addresses) {
          add_additional(make_address(server, address));
        }
      }
      static_cast<void>(add_if_room(std::move(record)));
    }
  }

  // Whether the query asks for records of this type. The query must contain a question.
  bool asks_for(Record::Type type) const {
    const ldns_rr_type asked = ldns_rr_get_type(&question());
    if (type == Record::Type::cname) {
      if (!ldns_pkt_rd(packet_.get()) && !zone_.options_.has_aliases_for_all) return false;
      return asked == LDNS_RR_TYPE_A || asked == LDNS_RR_TYPE_AAAA || asked == LDNS_RR_TYPE_CNAME;
    }
    if (asked == LDNS_RR_TYPE_ANY) return true;
    if (type == Record::Type::srv) return asked == LDNS_RR_TYPE_SRV;
    return asked == (type == Record::Type::a ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA);
  }

  void set_weight_unit(std::int64_t unit) { weight_unit_ = std::max<std::int64_t>(unit, 1); }
  std::string address_of_host(std::string_view host) const {
    return zone_.hosts_.address_for(host, client_);
  }
  // Adds the address, unless it is empty or of an unwanted type. Returns false if it does not fit.
  bool add_address(const std::string& bytes) {
    return !asks_for_address(bytes) || add_response({.type = type_of(bytes), .address = bytes}, {});
  }

  // Adds an answer record. Returns false, and marks the response truncated, if it does not fit.
  bool add_response(const Record& record, std::string_view service) {
    const ldns_rdf* const owner = ldns_rr_owner(&question());
    WireRecord answer(nullptr, ldns_rr_free);
    if (record.type == Record::Type::cname) {
      ldns_rdf* const name = has_responses() ? nullptr : name_data(record.target);
      if (name == nullptr) return true;
      answer = make(ldns_rdf_clone(owner), LDNS_RR_TYPE_CNAME, {name});
      // Use TTL 0, or a resolver would follow the cached alias for this name's SRV records too.
      ldns_rr_set_ttl(answer.get(), 0);
      return add_if_room(std::move(answer)) && add_address_of_alias(name, record.target);
    }
    if (record.type != Record::Type::srv) {
      answer = make_address(owner, record.address);
    } else {
      std::string target = record.target;
      if (!record.address.empty()) {
        target.append(".").append(service).append(".").append(zone_.options_.domain);
      }
      ldns_rdf* const name = name_data(target);
      if (name == nullptr) return true;
      const auto weight = static_cast<std::uint16_t>(
          std::min<std::int64_t>(record.weight / weight_unit_ * kWeightFactor, UINT16_MAX));
      answer = make(ldns_rdf_clone(owner), LDNS_RR_TYPE_SRV,
                    {number_data(record.is_far ? 1 : 0), number_data(weight),
                     number_data(record.port), name});
      const std::string address = record.address.empty() ? address_of_host(target) : record.address;
      if (!address.empty()) add_additional(make_address(name, address));
    }
    return add_if_room(std::move(answer));
  }
  bool has_responses() const { return !answers_.empty(); }

  // Encodes the response. The addresses of SRV targets are included only if all of them fit.
  std::string encode() {
    // Shuffles the answers, since clients use the first one. But an alias precedes its address.
    if (has_responses() && ldns_rr_get_type(answers_.front().get()) != LDNS_RR_TYPE_CNAME) {
      for (std::size_t i = answers_.size(); i > 0; --i) {
        std::swap(answers_[i - 1], answers_[zone_.random_.below(i)]);
      }
    }
    for (WireRecord& record : answers_) {
      ldns_pkt_push_rr(packet_.get(), LDNS_SECTION_ANSWER, record.release());
    }
    std::string bytes = encode_packet();
    if (additional_.empty() || ldns_pkt_tc(packet_.get())) return bytes;
    for (WireRecord& record : additional_) {
      ldns_pkt_push_rr(packet_.get(), LDNS_SECTION_ADDITIONAL, record.release());
    }
    std::string whole = encode_packet();
    return whole.size() <= size_max_ ? std::move(whole) : std::move(bytes);
  }

 private:
  const ldns_rr& question() const { return *ldns_rr_list_rr(ldns_pkt_question(packet_.get()), 0); }

  // Adds the address of the CNAME's target, because dnsmasq and libc do not look the target up
  // themselves. Returns false if the record does not fit into the response.
  bool add_address_of_alias(const ldns_rdf* name, std::string_view host) {
    const std::string bytes = address_of_host(host);
    if (!asks_for_address(bytes)) return true;
    WireRecord address = make_address(name, bytes);
    // Use TTL 0, or a resolver would return the cached address to the bridge's own next lookup.
    ldns_rr_set_ttl(address.get(), 0);
    return add_if_room(std::move(address));
  }

  static Record::Type type_of(const std::string& address) {
    return address.size() == 4 ? Record::Type::a : Record::Type::aaaa;
  }
  bool asks_for_address(const std::string& bytes) const {
    return !bytes.empty() && asks_for(type_of(bytes));
  }

  bool add_if_room(WireRecord answer) {
    // Skip duplicates, because instances in different zones may have the same address.
    if (!added_.insert(text_of(*answer)).second) return true;
    size_ += ldns_rr_uncompressed_size(answer.get()) - ldns_rdf_size(ldns_rr_owner(answer.get())) +
             kPointerBytes;
    if (size_ > size_max_) {
      ldns_pkt_set_tc(packet_.get(), true);
      return false;
    }
    answers_.push_back(std::move(answer));
    return true;
  }

  // Builds a record, which takes ownership of `owner` and `data`.
  WireRecord make(ldns_rdf* owner, ldns_rr_type type, std::initializer_list<ldns_rdf*> data) const {
    WireRecord record(ldns_rr_new(), ldns_rr_free);
    ldns_rr_set_owner(record.get(), owner);
    ldns_rr_set_type(record.get(), type);
    ldns_rr_set_class(record.get(), LDNS_RR_CLASS_IN);
    ldns_rr_set_ttl(record.get(), zone_.options_.ttl_seconds);
    for (ldns_rdf* one : data) ldns_rr_push_rdf(record.get(), one);
    return record;
  }

  WireRecord make_address(const ldns_rdf* owner, const std::string& bytes) const {
    const bool v4 = bytes.size() == 4;
    return make(ldns_rdf_clone(owner), v4 ? LDNS_RR_TYPE_A : LDNS_RR_TYPE_AAAA,
                {ldns_rdf_new_frm_data(v4 ? LDNS_RDF_TYPE_A : LDNS_RDF_TYPE_AAAA, bytes.size(),
                                       bytes.data())});
  }

  void add_additional(WireRecord record) {
    if (added_.insert("+" + text_of(*record)).second) additional_.push_back(std::move(record));
  }

  std::string encode_packet() const {
    if (ldns_pkt_qdcount(packet_.get()) > 0 &&
        ldns_dname_label_count(ldns_rr_owner(&question())) > kCompressedLabelsMax) {
      const std::unique_ptr<ldns_buffer, decltype(&ldns_buffer_free)> plain(
          ldns_buffer_new(kUdpBytesMin), ldns_buffer_free);
      if (ldns_pkt2buffer_wire_compress(plain.get(), packet_.get(), nullptr) == LDNS_STATUS_OK &&
          ldns_buffer_position(plain.get()) <= size_max_) {
        return {reinterpret_cast<const char*>(ldns_buffer_begin(plain.get())),
                ldns_buffer_position(plain.get())};
      }
    }
    std::uint8_t* bytes = nullptr;
    std::size_t size = 0;
    if (ldns_pkt2wire(&bytes, packet_.get(), &size) != LDNS_STATUS_OK) return {};
    std::string text(reinterpret_cast<const char*>(bytes), size);
    std::free(bytes);
    return text;
  }

  // Serializes a record, so that duplicates can be detected.
  static std::string text_of(const ldns_rr& record) {
    std::string text = std::to_string(ldns_rr_get_type(&record)) + " ";
    const auto add = [&text](const ldns_rdf* data) {
      text.append(reinterpret_cast<const char*>(ldns_rdf_data(data)), ldns_rdf_size(data));
    };
    add(ldns_rr_owner(&record));
    for (std::size_t i = 0; i < ldns_rr_rd_count(&record); ++i) add(ldns_rr_rdf(&record, i));
    return text;
  }

  DnsZone& zone_;
  Packet packet_;
  std::size_t size_max_;
  std::string_view client_;
  std::int64_t weight_unit_ = 1;
  std::size_t size_ = 0;  // of the packet with answers_
  std::vector<WireRecord> answers_;
  std::vector<WireRecord> additional_;
  std::set<std::string> added_;
};

Result<void> DnsOptions::check() const {
  const auto wrong = [](const std::string& what) { return Error{Errc::invalid_argument, what}; };
  if (!is_domain(domain)) {
    return wrong("--domain must be a name such as example.internal, not \"" + domain + "\"");
  }
  if (const auto bad = std::ranges::find_if_not(name_servers, is_domain);
      bad != name_servers.end()) {
    return wrong("--name-server must be a name such as ns1.example.org, not \"" + *bad + "\"");
  }
  if (udp_bytes_max < kUdpBytesMin || udp_bytes_max > kUdpBytesMax) {
    return wrong(formatted("--max-udp-size must be from 512 to 65507, not {}", udp_bytes_max));
  }
  return {};
}

DnsZone::DnsZone(DnsOptions options, std::uint64_t seed)
    : options_(std::move(options)), domain_(labels_of(options_.domain)), random_(seed) {
  if (options_.name_servers.empty()) options_.name_servers = {"ns." + options_.domain};
}

void DnsZone::show(const std::shared_ptr<const DirectoryView>& view, Instant now) {
  now_ = now;
  if (view == view_) return;
  std::erase_if(services_, [now](const auto& one) {
    return one.second.names.empty() && now - one.second.changed_at > kLabelReservation;
  });
  const DirectoryView none(0, {}, {});
  // Sort by create revision, so that all bridges agree on which service claimed a name first.
  std::multimap<std::int64_t, std::string> by_age;
  for (const std::string& name : changed_services(view_ ? *view_ : none, *view)) {
    std::int64_t first = INT64_MAX;
    for (const InstancePointer& known : view->service(name)->instances())
      first = std::min(first, known->incarnation.create_revision);
    by_age.emplace(first, name);
  }
  for (const auto& [revision, name] : by_age) {
    const bool exists = !view->service(name)->instances().empty();
    for (const std::string& label : labels_of_service(name)) update_label(label, name, exists);
  }
  view_ = view;
}

void DnsZone::update_label(const std::string& label, const std::string& name, bool exists) {
  if (!exists && !services_.contains(label)) return;
  const ServiceRecords empty(options_.zone,
                             std::chrono::seconds(options_.ttl_seconds) + kTargetGrace);
  auto& [names, records, owner, changed_at] =
      services_.try_emplace(label, Service{{}, empty, name}).first->second;
  changed_at = now_;
  if (!exists) {
    if (names.erase(name) > 0 && name == owner) records = empty;
  } else if (names.insert(name).second && name != owner) {
    const std::string first = owner;
    if (name == label) std::tie(owner, records) = std::tie(name, empty);
    if (!options_.on_clash || (name == label && !names.contains(first))) return;
    options_.on_clash(printable(
        formatted("the services {} and {} have the same DNS name, {}, which leads only to {}; "
                  "rename one, or restart this adapter if that service is gone for good",
                  first, name, label, owner)));
  }
}

ServiceRecords* DnsZone::find(std::string_view label) {
  const auto found = services_.find(label);
  if (found == services_.end()) return nullptr;
  Service& service = found->second;
  if (!service.names.contains(service.owner)) return nullptr;
  service.records.show(view_->service(service.owner), now_);
  return &service.records;
}

void DnsZone::add_service_records(Reply& reply, const RecordRing& records, const std::string& label,
                                  bool may_be_alias, std::string_view client) {
  using enum Record::Type;
  const auto take = [&](const Record& record) { return reply.add_response(record, label); };
  for (const Record::Type type : {a, aaaa, srv}) {
    if (reply.asks_for(type) && !records.offer(type, client, take)) break;
  }
  if (!may_be_alias || records.has(a) || records.has(aaaa)) {
    if (!reply.asks_for(a) && !reply.asks_for(aaaa)) return;
    // A local resolver may forward the response to other hosts. So the service's other addresses,
    // and not the client's address, decide whether to include a loopback address.
    std::string_view neighbour;
    records.offer(a, {}, [&](const Record& record) {
      neighbour = record.address;
      return false;
    });
    records.offer(cname, client, [&](const Record& record) {
      return reply.add_address(hosts_.address_for(record.target, neighbour));
    });
    return;
  }
  if (!reply.asks_for(cname)) return;
  records.offer(cname, std::to_string(random_.next()),
                [&](const Record& record) { return take(record) && !reply.has_responses(); });
}

bool DnsZone::add_records(Reply& reply, const std::vector<std::string>& relative,
                          std::string_view client) {
  // Some resolvers query one label at a time, and apply NXDOMAIN to all names below it. So _tcp and
  // _<tag> must exist, although they have no records.
  const std::string& last = relative.back();
  const bool is_protocol = last == "_tcp" || (last.starts_with('_') && !services_.contains(last));
  if (relative.size() == 1 && is_protocol) return true;
  // The form of RFC 2782: "_web._tcp". As in Consul, a tag may stand in place of the protocol.
  const bool underlined = relative.size() == 2 && relative[0].starts_with('_') && is_protocol;
  const std::string service = underlined ? relative[0].substr(1) : relative.back();
  ServiceRecords* const records = find(service);
  const auto take = [&](const Record& record) { return reply.add_response(record, service); };
  if (records == nullptr) {
    if (relative.size() != 1 || service != "ns") return false;
    for (const std::string& address : options_.own_addresses) {
      if (!reply.add_address(address)) break;
    }
    return true;
  }
  if (!options_.has_absolute_weights) reply.set_weight_unit(records->weight_unit());
  if (underlined && last != "_tcp") {
    const RecordRing* const tagged = records->tagged(last.substr(1));
    if (tagged == nullptr) return false;
    add_service_records(reply, *tagged, service, /*may_be_alias=*/false, client);
    return !tagged->empty();
  }
  if (relative.size() == 1 || underlined) {
    add_service_records(reply, records->available(), service, !underlined, client);
    // HAProxy and Kong treat an empty response as a failure and keep their servers, so send
    // NXDOMAIN. But the service's own name must exist for as long as any name below it does.
    return underlined ? !records->available().empty() : records->has_names();
  }
  std::string name = relative[0];
  for (std::size_t i = 1; i + 1 < relative.size(); ++i) name.append(".").append(relative[i]);
  if (const auto of_instance = records->of_instance(name)) {
    for (const Record& record : *of_instance) {
      if (reply.asks_for(record.type) && !take(record)) break;
    }
    return !of_instance->empty() || records->has_tag_below(name);
  }
  const RecordRing* const tagged = records->tagged(name);
  if (tagged == nullptr || tagged->empty()) return records->has_tag_below(name);
  add_service_records(reply, *tagged, service, /*may_be_alias=*/true, client);
  return true;
}

bool DnsZone::add_host(Reply& reply, const std::string& name) const {
  if (options_.may_ask_itself && hosts_.is_being_looked_up(name)) return false;
  const std::string address = reply.address_of_host(name);
  if (address.empty() ||
      (!reply.asks_for(Record::Type::a) && !reply.asks_for(Record::Type::aaaa))) {
    if (options_.on_refused) options_.on_refused(name);
    return false;
  }
  reply.speak_for_the_zone();
  reply.add_address(address);
  return true;
}

std::string DnsZone::answer(std::string_view query, bool over_udp, std::string_view client) {
  if (query.size() < kHeaderBytes || (static_cast<unsigned char>(query[2]) & 0x80) != 0) return {};
  if (query.size() > kQueryBytesMax || has_several_questions(query)) return format_error(query);
  ldns_pkt* parsed = nullptr;
  if (ldns_wire2pkt(&parsed, reinterpret_cast<const std::uint8_t*>(query.data()), query.size()) !=
          LDNS_STATUS_OK ||
      parsed == nullptr) {
    return format_error(query);
  }
  const Packet asked(parsed, ldns_pkt_free);
  std::size_t size_max = kTcpBytesMax;
  if (over_udp) {
    size_max = static_cast<std::size_t>(std::clamp<std::int64_t>(
        ldns_pkt_edns_udp_size(asked.get()), kUdpBytesMin, options_.udp_bytes_max));
  }
  Reply reply(*this, *asked, size_max, client);
  const auto refuse = [&](ldns_pkt_rcode code) {
    reply.refuse(code);
    return reply.encode();
  };
  if (ldns_pkt_edns_version(asked.get()) != 0) {
    reply.refuse_version();
    return reply.encode();
  }
  if (ldns_pkt_get_opcode(asked.get()) != LDNS_PACKET_QUERY) return refuse(LDNS_RCODE_NOTIMPL);
  if (ldns_rr_list_rr_count(ldns_pkt_question(asked.get())) != 1) {
    return refuse(LDNS_RCODE_FORMERR);
  }
  const ldns_rr* question = ldns_rr_list_rr(ldns_pkt_question(asked.get()), 0);
  const ldns_rdf& name = *ldns_rr_owner(question);
  const ldns_rr_type type = ldns_rr_get_type(question);
  std::vector<std::string> labels = labels_of(&name);
  const bool ours = labels.size() >= domain_.size() &&
                    std::equal(domain_.rbegin(), domain_.rend(), labels.rbegin());
  if (ldns_rr_get_class(question) != LDNS_RR_CLASS_IN) return refuse(LDNS_RCODE_REFUSED);
  if (!ours)
    return add_host(reply, joined(labels, ".")) ? reply.encode() : refuse(LDNS_RCODE_REFUSED);
  labels.resize(labels.size() - domain_.size());
  reply.speak_for_the_zone();
  if (labels.empty()) {
    if (type == LDNS_RR_TYPE_NS) {
      reply.add_name_servers();
      return reply.encode();
    }
    const bool wanted = type == LDNS_RR_TYPE_SOA || type == LDNS_RR_TYPE_ANY;
    reply.add_authority(wanted ? LDNS_SECTION_ANSWER : LDNS_SECTION_AUTHORITY);
    return reply.encode();
  }
  if (!add_records(reply, labels, client)) reply.refuse(LDNS_RCODE_NXDOMAIN);
  if (!reply.has_responses()) reply.add_authority(LDNS_SECTION_AUTHORITY);
  return reply.encode();
}

}  // namespace conclave::dns
