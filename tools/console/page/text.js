// Numbers and times for people.

import {visible} from './dom.js';
import { now } from "./state.js";

const NUMBER = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const CLOCK = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const SECONDS = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const DAY = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });
const MOMENT = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

/** @param {number} value */
export const number = (value) => NUMBER.format(value);

/** @param {number} count @param {string} noun */
export const counted = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** @param {string} text */
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {number} size */
export function bytes(size) {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(size, 1)) / 3));
  const scaled = size / 1000 ** power;
  return `${number(scaled < 100 ? scaled : Math.round(scaled))} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

/** @param {number} ms @returns {string} */
export function duration(ms) {
  const seconds = Math.floor(Math.max(ms, 0) / 1000);
  if (seconds < 60) return `${seconds} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 10800 && seconds % 3600 >= 60) return `${Math.floor(seconds / 3600)} h ${duration((seconds % 3600) * 1000)}`;
  return seconds < 172800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86400)} d`;
}

/** @param {number} ms */
export const relative = (ms) => (ms > now() + 1000 ? `in ${duration(ms - now())}` : `${duration(now() - ms)} ago`);

/** Clamps a time to the range of Date, because the store may hold any number. @param {number} ms */
const bounded = (ms) => Math.max(0, Math.min(ms, 8e15));

/** @param {number} ms */
export const moment = (ms) => MOMENT.format(bounded(ms));

/** A mark on an axis. @param {number} ms @param {number} spanMs  of the whole axis */
export function tick(ms, spanMs) {
  return (spanMs > 172800000 ? DAY : spanMs > 600000 ? CLOCK : SECONDS).format(bounded(ms));
}

/** The bytes that a character stands for, as bash reads them in $'…'. @param {string} letter */
function spelled(letter) {
  const code = letter.codePointAt(0) ?? 0;
  const all =
      code >= 0x10fe80 && code <= 0x10feff ? [code & 0xff] : [...new TextEncoder().encode(letter)];
  return all.map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
}

/** Quotes a word for a shell command that the page displays. @param {string} word */
export function shellWord(word) {
  if (visible(word) !== word) return `$'${word.replace(/[^\w ./:=,@%+-]/gu, spelled)}'`;
  return /^[\w./:=,@%+-]+$/.test(word) ? word : `'${word.replaceAll('\'', '\'\\\'\'')}'`;
}
