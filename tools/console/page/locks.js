// Locks and semaphores.

import { REASON, actionButton } from "./actions.js";
import { h } from "./dom.js";
import { alerts, badge, bar, card, listPage, more, since, stacked, table, time, who } from "./parts.js";
import { link, state } from "./state.js";
import { number } from "./text.js";

/** The title of a card, which leads to the item's own page. @param {Item} item */
export const ownPage = (item) => h("a", { href: link({ view: state.route.view, name: item.name }) }, item.name);

/** @param {Item} item @param {number} shown @param {number} total */
export function moreRows(item, shown, total) {
  return state.route.name ? more(shown, total) : more(shown, total, link({ view: state.route.view, name: item.name }));
}

/** @param {number} position */
const waitingBadge = (position) => badge("waiting", `Waits, no. ${position}`);

/** @param {Contender} one @param {string} holder */
function effectOfBreak(one, holder) {
  if (one.detached) return "The lock is detached, so this hold ends at once. Work that relies on it is not stopped.";
  if (!one.host) return "The holder is a foreign client. It is not told, and may keep working. The hold ends after its TTL.";
  return `If ${holder} is conclave lock, its command is killed, and then the hold ends. A C++ or Python program is told ` +
    "to stop. Its hold ends after its TTL at the latest, as does that of a holder that cannot be reached.";
}

/** @param {LockItem} lock @param {LockItem["contenders"][0]} one */
function contenderRow(lock, one) {
  const holder = one.host ? `${one.host}:${one.pid}` : `lease ${one.lease}`;
  return [
    one.broken ? badge("draining", "Being broken")
      : one.holds ? badge("holds", one.shared ? "Reads" : "Holds") : waitingBadge(one.position),
    stacked(who(one, holder), one.detached ? "detached" : one.shared && !one.holds && "to read"),
    one.label,
    h("", null, since(one.since_ms), one.expires_ms > 0 && h(".remark", null, "expires ", time(one.expires_ms))),
    h("code", null, one.fence),
    one.holds && !one.broken && actionButton(lock.may, {
      action: { kind: "break_lock", name: lock.name, key: one.key, seen: one.fence },
      verb: "Break", dangerous: true, title: `Break the lock ${lock.name}?`, text: effectOfBreak(one, holder),
      done: `${one.detached ? "Broke" : "Breaking"} the hold of ${holder} on ${lock.name}`,
    }),
  ];
}

/** @param {List<LockItem>} page */
export function locks(page) {
  return listPage(page, {
    noun: "lock", about: "Who holds what, and who waits.",
    hint: "A lock is shown for as long as somebody holds it. This takes one:",
    command: "lock deploy --label 'first try' -- sleep 60",
  }, (items) => items.map((lock) => card(ownPage(lock),
    lock.count > lock.holding && h("span.faint", null, `${number(lock.count - lock.holding)} waiting`),
    table(["State", "Process", "What for", "Since", "Fence", ""], lock.contenders.map((one) => contenderRow(lock, one)), "queue"),
    moreRows(lock, lock.contenders.length, lock.count))));
}

/** @param {Semaphore} semaphore @param {Permit} one */
function permitRow({ name, may }, one) {
  const isNamed = !one.id.startsWith("+");
  const holder = isNamed ? one.id : `${one.host}:${one.pid}`;
  return [
    one.broken ? badge("draining", "Being broken") : badge(one.overdue ? "overdue" : "holds"),
    stacked(isNamed ? one.id : who(one), [isNamed && who(one), one.durable && " · durable",
      one.weight > 1 && ` weight ${one.weight}`]),
    one.label,
    h("", null, since(one.since_ms), one.deadline_ms > 0 && h(".remark", null, "due ", time(one.deadline_ms))),
    one.zone,
    !one.broken && actionButton(may, {
      action: { kind: "release", name, target: one.id, key: one.key, seen: one.seen },
      verb: "Release", dangerous: true, title: `Release the permit of ${holder}?`, done: `Releasing the permit of ${holder}`,
      text: "If conclave runs a command with this permit, that is killed. A C++ or Python program is told to stop. The next " +
        `waiter for ${name} begins when the holder has stopped, or after its TTL. ` +
        "A pinned command that cannot be reached goes on.",
    }),
  ];
}

/** @param {Semaphore} semaphore */
function semaphoreCard(semaphore) {
  const { name, may, seen, used, capacity } = semaphore;
  const rows = [
    ...semaphore.holders.map((one) => permitRow(semaphore, one)),
    ...semaphore.queue.map((one) => [waitingBadge(one.position), stacked(who(one), one.weight > 1 && `weight ${one.weight}`),
      one.label, since(one.since_ms), one.zone, null]),
    ...semaphore.unfinished.map((one) => [one.paused ? badge("paused") : badge("failed", "Unfinished"),
      stacked(one.id, who(one)), one.reason, since(one.since_ms), null, actionButton(may, {
        action: { kind: "forget", name, target: one.id, seen: one.seen }, verb: "Forget", dangerous: true,
        title: `Forget the run ${one.id}?`, done: `Forgot the run ${one.id}`,
        text: "Its checkpoint is deleted, so another run with this id starts from the beginning.",
      })]),
  ];
  return card([ownPage(semaphore), semaphore.frozen && badge("frozen")],
    [
      actionButton(may, semaphore.frozen ? {
        action: { kind: "unfreeze", name, seen }, verb: "Unfreeze", title: `Unfreeze ${name}?`, done: `Unfroze ${name}`,
        text: "Permits are given again, and the failures so far are forgotten.",
      } : {
        action: { kind: "freeze", name, seen }, verb: "Freeze", title: `Freeze ${name}?`, done: `Froze ${name}`,
        text: "No new permits are given until it is unfrozen. Present holders keep theirs.", field: REASON,
      }),
      actionButton(may, {
        action: { kind: "set_limit", name, seen }, verb: "Change limit", title: `Change the limit of ${name}?`,
        text: "It applies to all machines at once. Present holders keep their permits.", done: `Changed the limit of ${name}`,
        field: { name: "value", label: "How many at once: a number, or a percentage of the fleet", value: semaphore.limit },
      }),
    ],
    h(".usage", null, h("span", null, h("b", null, `${number(used)} of ${number(capacity)}`), " taken"),
      bar([["used", used]], capacity),
      h("span.faint", null, semaphore.limit_text !== semaphore.limit && `Limit ${semaphore.limit_text}`)),
    alerts(semaphore.findings),
    table(["State", "Run", "What for", "Since", "Zone", ""], rows, "queue"),
    moreRows(semaphore, rows.length, semaphore.count));
}

/** @param {List<Semaphore>} page */
export function semaphores(page) {
  return listPage(page, {
    noun: "semaphore", about: "Work that a few machines may do at a time.",
    hint: "A semaphore is shown once it has a limit. This makes one, and takes a permit:",
    command: "semaphore backups --limit 2 -- sleep 60",
  }, (items) => items.map(semaphoreCard));
}
