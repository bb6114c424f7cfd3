import { actionButton } from "./actions.js";
import { timeline } from "./charts.js";
import { h } from "./dom.js";
import { moreRows, ownPage } from "./locks.js";
import { alerts, badge, card, listPage, since, stacked, table, time, who } from "./parts.js";

/** @param {Election} election */
function everybody(election) {
  return [...election.candidates, ...election.aside, ...election.absent];
}

/**
 * Names a candidate as --hand-over expects, even if several candidates share a value, such as a virtual address.
 * @param {{value: string, host: string}} one @param {{value: string, host: string}[]} all
 */
function nameAmong(one, all) {
  const isShared = one.host && all.some((other) => other.value === one.value && other.host && other.host !== one.host);
  return isShared ? `${one.value}@${one.host}` : one.value;
}

/** @param {Election} election @param {Candidate} one */
function candidateRow(election, one) {
  const name = nameAmong(one, everybody(election));
  const head = election.candidates[0];
  // Another candidate with this name may be on the same host, or among the omitted rows.
  const isUnique = election.count === everybody(election).length &&
    !election.candidates.some((other) => other !== one && other.value === one.value && other.host === one.host);
  const leads = one === head && election.has_leader;
  const role = one.broken ? badge("draining", "Being broken")
    : leads ? badge("leader") : one === head ? badge("starting", "Promoting")
    : one.position > 0 ? badge("waiting", "Follower")
      : badge("skipped", election.absent.includes(one) ? "Absent" : "Not campaigning");
  return [
    role,
    stacked(one.value, one.condition),
    who(one, `lease ${one.lease}`),
    since(leads && one.since_ms ? (election.terms.at(-1)?.began_ms ?? 0) : election.absent.includes(one) ? 0 : one.since_ms),
    one.last_position
      ? stacked(one.last_position, one.position_stale ? "last known" : !leads && one.lag && `lag ${one.lag}`)
      : one.priority,
    one.position > 1 && !election.paused && one.takes_part && head.takes_part && actionButton(election.may, {
      action: { kind: "hand_over", name: election.name, target: isUnique ? name : one.key, key: head.key, seen: head.fence },
      verb: "Hand over", title: `Hand ${election.name} over to ${name}?`, done: `${name} leads ${election.name}`,
      text: `${nameAmong(head, everybody(election))} stops leading first. Nobody leads until ${name} is promoted.`,
    }),
  ];
}

/** @param {Term[]} terms */
function termLanes(terms) {
  return [...new Set(terms.map((term) => nameAmong(term, terms)))].sort().map((name) => ({
    name: name || "no value",
    spans: terms.filter((term) => nameAmong(term, terms) === name).map((term) => ({
      from: term.began_ms, to: term.ended_ms, state: term.ended_ms ? "past" : "done",
      text: `${name}, fence ${term.fence}${term.ended_ms ? ", ended" : ""}`,
    })),
  }));
}

/** @param {Term} term @param {Term[]} terms */
function termRow(term, terms) {
  const doubt = term.ended_ms > 0 && !term.demoted && "No finished demotion is recorded";
  const reason = stacked(term.reason, doubt);
  return [nameAmong(term, terms), term.fence, time(term.began_ms), time(term.ended_ms), reason, term.position];
}

/** @param {Election} election */
function electionCard(election) {
  const rows = everybody(election).map((one) => candidateRow(election, one));
  const rank = everybody(election).some((one) => one.last_position) ? "Position" : "Priority";
  return card(ownPage(election),
    election.paused ? badge("paused")
      : election.successor ? badge("running", `Handing over to ${election.successor}`)
      : election.has_leader && h("span.faint", null, `fence ${election.candidates[0].fence}`),
    alerts(election.findings),
    table(["Role", "Candidate", "Process", "Since", rank, ""], rows, "queue"),
    moreRows(election, rows.length, election.count),
    election.terms.length > 0 && h(".block.terms", null,
      h("h3", null, election.remembers ? "History" : "Terms that this console has seen"),
      timeline(termLanes(election.terms))),
    election.remembers && table(["Leader", "Fence", "Began", "Ended", "Why it ended", "Last position"],
      election.terms.map((term) => termRow(term, election.terms)).reverse()));
}

/** @param {List<Election>} page */
export function elections(page) {
  return listPage(page, {
    noun: "election", about: "Who leads, and who could.",
    hint: "An election is shown once it has a candidate. This starts one:",
    command: "elect master 10.0.0.7:8080 --stay",
  }, (items) => items.map(electionCard));
}
