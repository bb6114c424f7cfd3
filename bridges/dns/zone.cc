#include "conclave/dns/zone.h"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <optional>
#include <set>
#include <utility>

#include <arpa/inet.h>
#include <ldns/ldns.h>

#include "conclave/registry/other_forms.h"

namespace conclave::dns {
namespace {

constexpr std::size_t kHeaderBytes = 12;
constexpr std::size_t kLabelMax = 63;
// Without EDNS a client takes 512 bytes. Up to 1232 pass every network unfragmented.
constexpr std::size_t kUdpBytesMin = 512;
constexpr std::size_t kUdpBytesMax = 1232;
constexpr std::size_t kTcpBytesMax = 65'535;
// The smallest size of a record: a pointer to its name, type, class, TTL and length.
constexpr std::size_t kRecordBytesMin = 12;

using Packet = std::unique_ptr<ldns_pkt, decltype(&ldns_pkt_free)>;

std::string small_letters(std::string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

std::vector<std::string> labels_of(const std::string& domain) {
  std::vector<std::string> labels;
  for (std::size_t begin = 0; begin < domain.size();) {
    const std::size_t end = std::min(domain.find('.', begin), domain.size());
    labels.push_back(small_letters(domain.substr(begin, end - begin)));
    begin = end + 1;
  }
  return labels;
}

// In a message, a name is a list of labels, each preceded by its length, and ends with 0.
std::vector<std::string> labels_of(const ldns_rdf* name) {
  std::vector<std::string> labels;
  const auto* const bytes = reinterpret_cast<const char*>(ldns_rdf_data(name));
  for (std::size_t at = 0; at < ldns_rdf_size(name) && bytes[at] != 0;) {
    const auto length = static_cast<unsigned char>(bytes[at]);
    labels.push_back(small_letters(std::string(bytes + at + 1, length)));
    at += length + 1U;
  }
  return labels;
}

std::string label_of(std::string_view text) {
  return registry::dns_label(text).substr(0, kLabelMax);
}

ldns_rdf* name_data(const std::string& name) {
  return ldns_dname_new_frm_str(name.c_str());
}
ldns_rdf* number_data(std::uint16_t number) {
  return ldns_native2rdf_int16(LDNS_RDF_TYPE_INT16, number);
}

// nullptr: the host has no address of that type.
ldns_rdf* address_data(const std::string& host, ldns_rr_type type) {
  unsigned char bytes[16];
  const bool v4 = type == LDNS_RR_TYPE_A;
  if (::inet_pton(v4 ? AF_INET : AF_INET6, host.c_str(), bytes) != 1) return nullptr;
  return ldns_rdf_new_frm_data(v4 ? LDNS_RDF_TYPE_A : LDNS_RDF_TYPE_AAAA, v4 ? 4 : 16, bytes);
}

bool is_number(const std::string& host) {
  unsigned char bytes[16];
  return ::inet_pton(AF_INET, host.c_str(), bytes) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), bytes) == 1;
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
  Reply(const DnsZone& zone, const ldns_pkt& query)
      : zone_(zone), packet_(ldns_pkt_new(), ldns_pkt_free) {
    ldns_pkt_set_id(packet_.get(), ldns_pkt_id(&query));
    ldns_pkt_set_qr(packet_.get(), true);
    ldns_pkt_set_opcode(packet_.get(), ldns_pkt_get_opcode(&query));
    ldns_pkt_set_rd(packet_.get(), ldns_pkt_rd(&query));
    if (ldns_pkt_edns(&query)) ldns_pkt_set_edns_udp_size(packet_.get(), kUdpBytesMax);
    const ldns_rr_list* questions = ldns_pkt_question(&query);
    for (std::size_t i = 0; i < ldns_rr_list_rr_count(questions); ++i) {
      ldns_pkt_push_rr(packet_.get(), LDNS_SECTION_QUESTION,
                       ldns_rr_clone(ldns_rr_list_rr(questions, i)));
    }
  }

  void refuse(ldns_pkt_rcode code) { ldns_pkt_set_rcode(packet_.get(), code); }
  // The error code BADVERS is 16. The header holds its lower four bits, the EDNS record the others.
  void refuse_version() { ldns_pkt_set_edns_extended_rcode(packet_.get(), 1); }
  void speak_for_the_zone() { ldns_pkt_set_aa(packet_.get(), true); }

  void add(ldns_pkt_section section, const ldns_rdf& owner, ldns_rr_type type,
           std::initializer_list<ldns_rdf*> data) {
    ldns_rr* record = ldns_rr_new();
    ldns_rr_set_owner(record, ldns_rdf_clone(&owner));
    ldns_rr_set_type(record, type);
    ldns_rr_set_class(record, LDNS_RR_CLASS_IN);
    ldns_rr_set_ttl(record, zone_.options_.ttl_seconds);
    for (ldns_rdf* one : data) ldns_rr_push_rdf(record, one);
    // Two instances may have the same address.
    if (!added_.insert(text_of(section, *record)).second) return ldns_rr_free(record);
    ldns_pkt_push_rr(packet_.get(), section, record);
  }

  void add_address(ldns_pkt_section section, const ldns_rdf& owner, ldns_rr_type type,
                   const Instance& instance) {
    ldns_rdf* data = address_data(parse_host_port(instance.address)->host, type);
    if (data != nullptr) add(section, owner, type, {data});
  }

  void add_service(const ldns_rdf& owner, const Instance& instance) {
    const Result<HostPort> at = parse_host_port(instance.address);
    const bool has_name = !is_number(at->host);
    const std::string target = has_name
                                   ? at->host
                                   : registry::instance_label(instance.id) + "." +
                                         label_of(instance.service) + "." + zone_.options_.domain;
    ldns_rdf* const name = name_data(target);
    if (name == nullptr) return;
    const bool far = !zone_.options_.zone.empty() && instance.zone != zone_.options_.zone;
    if (!has_name) {
      for (const ldns_rr_type type : {LDNS_RR_TYPE_A, LDNS_RR_TYPE_AAAA}) {
        add_address(LDNS_SECTION_ADDITIONAL, *name, type, instance);
      }
    }
    add(LDNS_SECTION_ANSWER, owner, LDNS_RR_TYPE_SRV,
        {number_data(far ? 1 : 0), number_data(static_cast<std::uint16_t>(instance.weight)),
         number_data(at->port), name});
  }

  // Adds the SOA record, which tells clients how long they may cache a negative response.
  void add_authority(ldns_pkt_section section) {
    const std::string& domain = zone_.options_.domain;
    ldns_rdf* const owner = name_data(domain);
    const auto period = [](std::uint32_t seconds) {
      return ldns_native2rdf_int32(LDNS_RDF_TYPE_PERIOD, seconds);
    };
    const auto revision = zone_.view_ ? zone_.view_->revision() : 0;
    add(section, *owner, LDNS_RR_TYPE_SOA,
        {name_data("ns." + domain), name_data("hostmaster." + domain),
         ldns_native2rdf_int32(LDNS_RDF_TYPE_INT32, static_cast<std::uint32_t>(revision)),
         period(3600), period(600), period(86'400), period(zone_.options_.ttl_seconds)});
    ldns_rdf_deep_free(owner);
  }

  void add_records(const ldns_rdf& owner, ldns_rr_type type,
                   const std::vector<InstancePointer>& instances) {
    const bool any = type == LDNS_RR_TYPE_ANY;
    for (const InstancePointer& known : instances) {
      for (const ldns_rr_type one : {LDNS_RR_TYPE_A, LDNS_RR_TYPE_AAAA}) {
        if (type == one || any) add_address(LDNS_SECTION_ANSWER, owner, one, known->instance);
      }
      if (type == LDNS_RR_TYPE_SRV || any) add_service(owner, known->instance);
    }
    if (ldns_pkt_ancount(packet_.get()) == 0) add_authority(LDNS_SECTION_AUTHORITY);
  }

  // Encodes the reply. If it is too long, leaves out the least important records first.
  std::string encode(std::size_t size_max) {
    std::string bytes = encode();
    if (bytes.size() <= size_max) return bytes;
    ldns_rr_list_deep_free(ldns_pkt_additional(packet_.get()));
    ldns_pkt_set_additional(packet_.get(), ldns_rr_list_new());
    ldns_pkt_set_arcount(packet_.get(), 0);
    bytes = encode();
    if (bytes.size() <= size_max) return bytes;
    ldns_pkt_set_tc(packet_.get(), true);
    return encode_some_answers(size_max);
  }

 private:
  std::string encode() const {
    std::uint8_t* bytes = nullptr;
    std::size_t size = 0;
    if (ldns_pkt2wire(&bytes, packet_.get(), &size) != LDNS_STATUS_OK) return {};
    std::string text(reinterpret_cast<const char*>(bytes), size);
    std::free(bytes);
    return text;
  }

  // Encodes the reply with only the first answers, as many as fit.
  std::string encode_some_answers(std::size_t size_max) {
    ldns_rr_list* const answers = ldns_pkt_answer(packet_.get());
    std::vector<ldns_rr*> rest;  // in reverse order
    const auto keep = [&](std::size_t count) {
      while (ldns_rr_list_rr_count(answers) > count) rest.push_back(ldns_rr_list_pop_rr(answers));
      for (; ldns_rr_list_rr_count(answers) < count; rest.pop_back()) {
        ldns_rr_list_push_rr(answers, rest.back());
      }
      ldns_pkt_set_ancount(packet_.get(), static_cast<std::uint16_t>(count));
      return encode();
    };
    std::size_t fits = 0;
    std::size_t too_many = std::min(ldns_rr_list_rr_count(answers), size_max / kRecordBytesMin + 1);
    while (fits + 1 < too_many) {
      const std::size_t middle = (fits + too_many) / 2;
      (keep(middle).size() <= size_max ? fits : too_many) = middle;
    }
    std::string bytes = keep(fits);
    for (ldns_rr* record : rest) ldns_rr_free(record);
    return bytes;
  }

  // Equal for equal records.
  static std::string text_of(ldns_pkt_section section, const ldns_rr& record) {
    std::string text{static_cast<char>(section)};
    const auto add = [&text](const ldns_rdf* data) {
      text.append(reinterpret_cast<const char*>(ldns_rdf_data(data)), ldns_rdf_size(data));
    };
    add(ldns_rr_owner(&record));
    text += std::to_string(ldns_rr_get_type(&record));
    for (std::size_t i = 0; i < ldns_rr_rd_count(&record); ++i) add(ldns_rr_rdf(&record, i));
    return text;
  }

  const DnsZone& zone_;
  Packet packet_;
  std::set<std::string> added_;
};

Result<void> DnsOptions::check() const {
  const auto wrong = [](const std::string& what) { return Error{Errc::invalid_argument, what}; };
  const std::vector<std::string> labels = labels_of(domain);
  const bool good = !labels.empty() && std::ranges::all_of(labels, [](const std::string& label) {
    return !label.empty() && label.size() <= kLabelMax && registry::dns_label(label) == label;
  });
  // 200 leaves room for the labels of a service and an instance.
  if (!good || domain.size() > 200) {
    return wrong("--domain must be a name such as example.internal, not \"" + domain + "\"");
  }
  return {};
}

DnsZone::DnsZone(DnsOptions options, std::uint64_t seed)
    : options_(std::move(options)), domain_(labels_of(options_.domain)), random_(seed) {}

void DnsZone::show(const std::shared_ptr<const DirectoryView>& view) {
  if (view == view_) return;
  view_ = view;
  services_.clear();
  for (const auto& [name, service] : view->services()) {
    // "my_app" and "my-app" have one label, but must not get each other's requests.
    const std::string label = label_of(name);
    Names& names = services_[label];
    const auto rank = [&label](const std::string& each) { return std::pair(each != label, each); };
    if (!names.service.empty() && rank(names.service) < rank(name)) continue;
    names = {name, {}, {}};
    for (const InstancePointer& known : service->available()) {
      names.all.push_back(known);
      names.by_id[registry::instance_label(known->instance.id)].push_back(known);
    }
  }
}

const std::vector<InstancePointer>* DnsZone::find(const std::vector<std::string>& relative) const {
  static const std::vector<InstancePointer> nothing{};
  if (relative.empty() || relative.size() > 2) return nullptr;
  // Some resolvers ask for one label after another, and apply "no such name" to everything below.
  // So _tcp exists, but has no records.
  if (relative.size() == 1 && relative[0] == "_tcp") return &nothing;
  // The form of RFC 2782: "_web._tcp".
  const bool underlined = relative.size() == 2 && relative[0].starts_with('_');
  if (underlined && relative[1] != "_tcp") return nullptr;
  const auto service =
      services_.find(underlined ? std::string_view(relative[0]).substr(1) : relative.back());
  if (service == services_.end()) return nullptr;
  if (relative.size() == 1 || underlined) return &service->second.all;
  const auto instance = service->second.by_id.find(relative[0]);
  return instance == service->second.by_id.end() ? nullptr : &instance->second;
}

std::string DnsZone::answer(std::string_view query, bool over_udp) {
  if (query.size() < kHeaderBytes || (static_cast<unsigned char>(query[2]) & 0x80) != 0) return {};
  ldns_pkt* parsed = nullptr;
  if (ldns_wire2pkt(&parsed, reinterpret_cast<const std::uint8_t*>(query.data()), query.size()) !=
          LDNS_STATUS_OK ||
      parsed == nullptr) {
    return format_error(query);
  }
  const Packet asked(parsed, ldns_pkt_free);
  std::size_t size_max = kTcpBytesMax;
  if (over_udp) {
    size_max =
        std::clamp<std::size_t>(ldns_pkt_edns_udp_size(asked.get()), kUdpBytesMin, kUdpBytesMax);
  }
  Reply reply(*this, *asked);
  const auto refuse = [&](ldns_pkt_rcode code) {
    reply.refuse(code);
    return reply.encode(size_max);
  };
  if (ldns_pkt_edns_version(asked.get()) != 0) {
    reply.refuse_version();
    return reply.encode(size_max);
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
  if (!ours || ldns_rr_get_class(question) != LDNS_RR_CLASS_IN) return refuse(LDNS_RCODE_REFUSED);
  labels.resize(labels.size() - domain_.size());
  reply.speak_for_the_zone();
  if (labels.empty()) {
    const bool wanted = type == LDNS_RR_TYPE_SOA || type == LDNS_RR_TYPE_ANY;
    reply.add_authority(wanted ? LDNS_SECTION_ANSWER : LDNS_SECTION_AUTHORITY);
    return reply.encode(size_max);
  }
  const std::vector<InstancePointer>* found = find(labels);
  if (found == nullptr) reply.refuse(LDNS_RCODE_NXDOMAIN);
  std::vector<InstancePointer> instances =
      found != nullptr ? *found : std::vector<InstancePointer>();
  // Shuffles the instances, since clients use the first one.
  for (std::size_t i = instances.size(); i > 1; --i) {
    std::swap(instances[i - 1], instances[random_.below(i)]);
  }
  reply.add_records(name, type, instances);
  return reply.encode(size_max);
}

}  // namespace conclave::dns
