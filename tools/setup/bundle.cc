#include "conclave/setup/bundle.h"

#include <algorithm>
#include <cstdlib>

#include "conclave/base/bytes.h"
#include "conclave/base/crc32c.h"
#include "conclave/base/printing.h"
#include "conclave/base/text/display.h"
#include "conclave/base/text/saved_text.h"
#include "conclave/base/text/split.h"
#include "conclave/base/text/text.h"
#include "conclave/base/text/utf8.h"
#include "conclave/registry/host_match.h"
#include "conclave/session/fields.h"
#include "conclave/session/key_part.h"

namespace conclave::setup {
namespace {

constexpr std::string_view kBundleFormat = "conclave bundle 1 ";
constexpr int kPortsOfMember = 3;

// Trims each line, because a bundle that was copied from a terminal may have extra blanks.
std::string with_trimmed_lines(std::string_view text) {
  std::string lines;
  for (const std::string_view line : split_at(trimmed(text), '\n'))
    lines.append(trimmed(line)).append("\n");
  return lines;
}

std::string heading_of(std::string_view fields) {
  return std::string(kBundleFormat) + hex(crc32c(with_trimmed_lines(fields)));
}

}  // namespace

Result<void> check_name(const std::string& name) {
  constexpr std::size_t kCommonNameBytesMax = 64;
  if (!name.empty() && name.size() <= kCommonNameBytesMax &&
      is_alphanumeric_or(name.substr(0, 1), "") && is_alphanumeric_or(name, ".-_"))
    return {};
  return invalid("\"" + printable(name) +
                 "\" is no name for a machine: use up to 64 letters, digits, dots, dashes and "
                 "underscores, and begin with a letter or a digit");
}

Result<Member> Member::parse(const std::string& text) {
  const Error wrong = invalid(
      "\"" + printable(text) +
      "\" is no member: write NAME=ADDRESS, such as a=10.0.0.1, a=fd00::1 or a=a.example.com");
  const std::size_t equals = text.find('=');
  if (equals == std::string::npos) return wrong;
  Member member{text.substr(0, equals), text.substr(equals + 1)};
  if (Result<void> good = check_name(member.name); !good) return good.error();
  if (!is_alphanumeric_or(member.host, ".-_:[]")) return wrong;
  if (std::ranges::count(member.host, ':') == 1 || member.host.contains("]:")) {
    const Result<Url> url = parse_url("https://" + member.host);
    if (!url || url->port == 0 || url->port > UINT16_MAX - kPortsOfMember) return wrong;
    member.host = url->host;
    member.port = url->port;
  }
  const Result<std::string> host = registry::checked_host(member.host);
  if (!host || is_wildcard_host(*host)) return wrong;
  const bool looks_numeric = host->find_first_not_of("0123456789.") == std::string::npos ||
                             !is_alphanumeric_or(*host, ".-_");
  if (looks_numeric && !is_bindable_host(*host)) return wrong;
  member.host = *host;
  return member;
}

Result<Site> Site::of(const std::vector<std::string>& members) {
  Site site;
  for (const std::string& text : members) {
    const Result<Member> member = Member::parse(text);
    if (!member) return member.error();
    for (const Member& other : site.members) {
      if (other.name == member->name ||
          (other.host == member->host && std::abs(other.port - member->port) < kPortsOfMember)) {
        return invalid(other.text() + " and " + member->text() +
                       " have the same name, or the same ports");
      }
    }
    site.members.push_back(*member);
  }
  if (site.members.empty()) return invalid("no member is named");
  std::ranges::sort(site.members, {}, &Member::name);
  return site;
}

const Member* Site::find(const std::string& name) const {
  const auto found = std::ranges::find(members, name, &Member::name);
  return found == members.end() ? nullptr : &*found;
}

std::vector<std::string> Site::endpoints() const {
  std::vector<std::string> all;
  all.reserve(members.size());
  for (const Member& member : members) all.push_back(member.client_url().text());
  return all;
}

std::string Site::encode() const {
  session::Fields fields;
  for (const Member& member : members)
    fields.set("member." + member.name, member.client_url().address());
  if (has_own_authority) fields.set("own_authority", 1);
  if (has_changed) fields.set("changed", 1);
  if (awaits_restore) fields.set("for_restore", 1);
  std::vector<std::string> former;
  former.reserve(former_members.size());
  for (const Member& member : former_members) former.push_back(member.text());
  fields.set_lines("former", former);
  fields.set_lines("replaced", {replaced_names.begin(), replaced_names.end()});
  return fields.encode();
}

Result<Site> Site::decode(std::string_view text) {
  const session::Fields fields = session::Fields::of(with_trimmed_lines(text));
  std::vector<std::string> members;
  for (const auto& [name, address] : fields.below("member."))
    members.push_back(std::string(name).append("=") + address);
  Result<Site> site = of(members);
  if (!site) return site;
  site->has_own_authority = fields.has("own_authority");
  site->has_changed = fields.has("changed");
  site->awaits_restore = fields.has("for_restore");
  for (const std::string& line : fields.lines("former")) {
    const Result<Member> former = Member::parse(line);
    if (!former) return former.error();
    site->former_members.push_back(*former);
  }
  for (const std::string& name : fields.lines("replaced")) site->replaced_names.insert(name);
  return site;
}

std::string Bundle::encode() const {
  session::Fields fields = session::Fields::of(site.encode());
  fields.set("kind", std::string(enumerator_name(kind)));
  fields.set("name", name);
  fields.set("authority", certificates_of(authority));
  fields.set("certificate", own.certificate);
  fields.set("key", own.key);
  std::vector<std::string> readable;
  std::vector<std::string> writable;
  for (const Permission& permission : permissions) {
    if (permission.reads) readable.push_back(session::encode_part(permission.key));
    if (permission.writes) writable.push_back(session::encode_part(permission.key));
  }
  fields.set_lines("reads", readable);
  fields.set_lines("writes", writable);
  if (!revocations.entries().empty()) fields.set("revocations", revocations.encode());
  if (key_namespace) fields.set("namespace", session::encode_part(*key_namespace));
  if (learns_members) fields.set("auto_sync", 1);
  return heading_of(fields.encode()) + "\n" + fields.encode();
}

Result<Bundle> Bundle::decode(std::string_view bytes) {
  const std::string text = with_trimmed_lines(saved_text(bytes));
  std::string_view rest = text;
  const std::string_view heading = take_until(rest, '\n');
  if (!heading.starts_with(kBundleFormat))
    return invalid("it is no bundle, or one of a later release");
  if (heading != heading_of(rest)) return invalid("it is damaged; copy it again");
  const session::Fields fields = session::Fields::of(rest);
  const Result<Site> site = Site::decode(rest);
  if (!site) return site.error();
  const std::optional<Kind> kind = enumerator_named<Kind>(fields.text("kind"));
  if (!kind) return invalid("it is of an unknown kind");
  Bundle bundle{*kind,
                fields.text("name"),
                *site,
                certificates_of(fields.text("authority")),
                {certificates_of(fields.text("certificate")), fields.text("key")}};
  bundle.had_authority_key = holds_private_key(fields.text("authority"));
  const auto revocations = tls::RevocationList::decode(fields.text("revocations"));
  if (!revocations) return invalid("it has a revocation of a later release");
  bundle.revocations = *revocations;
  const std::string prefix = session::decode_part(fields.text("namespace"));
  if (std::ranges::any_of(prefix, is_ascii_control))
    return invalid("its namespace has control characters");
  if (fields.has("namespace")) bundle.key_namespace = prefix;
  bundle.learns_members = fields.has("auto_sync");
  if (Result<void> good = check_name(bundle.name); !good) return good.error();
  if ((bundle.kind == Kind::member && site->find(bundle.name) == nullptr) ||
      !is_issued_by(bundle.authority, bundle.own, bundle.common_name(), bundle.host())) {
    return invalid("its certificate does not fit its key, its name or its CA");
  }
  for (const std::string& key : fields.lines("reads"))
    add_permission(bundle.permissions, {true, false, session::decode_part(key)});
  for (const std::string& key : fields.lines("writes"))
    add_permission(bundle.permissions, {false, true, session::decode_part(key)});
  return bundle;
}

}  // namespace conclave::setup
