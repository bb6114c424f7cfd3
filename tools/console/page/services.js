import { REASON, actionButton } from "./actions.js";
import { h } from "./dom.js";
import {
  alerts, badge, bar, card, chosenChip, empty, grid, heading, legend, listPage, more, searchBox, stacked, table,
  unknownItems,
} from "./parts.js";
import { link, state } from "./state.js";
import { capital, counted, number } from "./text.js";

/** @param {ServiceSummary} service @returns {[string, number][]} */
const shares = ({ counts }) => ["up", "starting", "draining", "idle", "down"].map((name) => [name, counts[name] ?? 0]);

/** @param {ServiceSummary} service */
function stateBadge({ count, counts }) {
  if (!counts.up) return badge("problem", count > 0 ? "None is up" : "No instance");
  return badge(counts.up < count ? "draining" : "up", `${number(counts.up)} of ${number(count)} up`);
}

/** @param {List<ServiceSummary> & {absent: Absent}} page */
export function services(page) {
  return listPage(page, {
    noun: "service", about: "Which backends get requests.",
    hint: "A service is shown once it has an instance. This announces one:",
    command: "register web 10.0.0.7:8080 --zone a",
  }, (items) => h("section.card", null, table(["Service", "State", "Instances", "Zones"], items.map((one) => [
    h("a.strong", { href: link({ view: "service", name: one.name }) }, one.name),
    stateBadge(one),
    h(".shares", null, bar(shares(one), one.count), legend(shares(one))),
    one.zone_count || null,
  ]), "services"))).concat(absentCard(page.absent));
}

/** @param {Instance} one */
function instanceButtons({ service, id, may, seen, state: status, overridden, weight, kept_weight }) {
  /** @param {string} kind */
  const action = (kind) => ({ kind, name: service, target: id, seen });
  return [
    overridden && actionButton(may, {
      action: { ...action("clear"), value: kept_weight }, verb: "Restore", title: `Restore ${id}?`, done: `Restored ${id}`,
      text: kept_weight ? `Its own status counts again. It keeps the weight ${kept_weight} until you restore it once more.`
        : "The override is removed, so its own status and weight count again.",
    }),
    !(overridden && status === "draining") && actionButton(may, {
      action: action("drain"), verb: "Drain", title: `Drain ${id}?`, done: `Draining ${id}`, field: REASON,
      text: `It gets no new requests for ${service} until it is restored, even if it restarts.`,
    }),
    actionButton(may, {
      action: action("set_weight"), verb: "Set weight", title: `Set the weight of ${id}?`, done: `Set the weight of ${id}`,
      text: `This is its share of the requests for ${service}. It stays until the instance is restored.`,
      field: { name: "value", label: "Weight, from 0 to 256", value: String(weight) },
    }),
  ];
}

/** @param {Absent} absent */
function absentCard({ total, items }) {
  return total > 0 && card("Overrides of instances that are not running",
    h("span.faint", null, "They apply when the instance returns"),
    table(["Instance", "Override", "Service", "Drained with the host", "Weight", ""], items.map((one) => [
      stacked(one.id, null),
      h("", null, badge(one.state === "up" ? "overridden" : one.state), h(".remark", null, one.reason)),
      one.service,
      one.host && h("a", { href: link({ view: "host", name: one.host }) }, one.host),
      one.weight === 100 ? null : one.weight,
      instanceButtons(one)[0],
    ])), more(items.length, total));
}

/** @param {Instance[]} instances @param {boolean} ofHost */
function instanceTable(instances, ofHost) {
  return table(["Instance", "Status", ofHost ? "Service" : "Address", "Zone", "Weight", ""], instances.map((one) => [
    stacked(one.id, [ofHost && one.address, one.version, ...one.tags].filter(Boolean).join(" · ")),
    h("", null, badge(one.state), one.check_failure && h(".remark", null, one.check_failure),
      one.overridden && h(".remark", null, one.reason || "overridden")),
    ofHost ? h("a", { href: link({ view: "service", name: one.service }) }, one.service)
      : h("a", { href: link({ view: "host", name: one.host }), title: `All instances on ${one.host}` }, one.address),
    one.zone,
    one.weight,
    instanceButtons(one),
  ]));
}

/** @param {Service | null} page */
export function service(page) {
  const { name } = state.route;
  if (!page) {
    return [heading(name, null, null, "services"),
      unknownItems("services") || empty("search", "No such service", "None has this name at present.")];
  }
  return [
    heading(name, [stateBadge(page), page.zone_count > 0 && `in ${counted(page.zone_count, "zone")}`], null, "services"),
    alerts(page.findings),
    page.count > 0 && card("By zone", legend(shares(page)), grid(page.zones, "overridden")),
    card("Instances", [chosenChip(), searchBox("Name, address, zone, tag")],
      instanceTable(page.instances, false),
      page.total === 0 && h("p.more", null, "No instance to show."),
      more(page.instances.length, page.total)),
    absentCard(page.absent),
  ];
}

/** @param {HostPage} page */
export function host({ name, error, may, seen, drained, total, instances, absent }) {
  const buttons = [
    (drained || absent.total > 0) && actionButton(may, {
      action: { kind: "clear_host", name, seen }, verb: "Restore all", title: `Restore ${name}?`, done: `Restored ${name}`,
      text: "Each instance that was drained with the host gets back what it had before.",
    }),
    total > 0 && actionButton(may, {
      action: { kind: "drain_host", name, seen }, verb: "Drain all", title: `Drain ${counted(total, "instance")} on ${name}?`,
      text: "They get no new requests, in any service, until the host is restored.", done: `Draining ${name}`, field: REASON,
    }),
  ];
  return [
    heading(name, `A host with ${counted(total, "instance")}`, buttons, "services"),
    total === 0 ? unknownItems("services") || empty("search", "No instances", capital(error) || "None is on such a host.")
      : h("section.card", null, instanceTable(instances, true), more(instances.length, total)),
    absentCard(absent),
  ];
}
