// The pure parts of the page's scripts, without a browser.
import assert from "node:assert/strict";
import test from "node:test";

globalThis.location = { hash: "" };
const { h, visible } = await import("../../../tools/console/page/dom.js");
const { chart } = await import("../../../tools/console/page/charts.js");
const { link, routeOf } = await import("../../../tools/console/page/state.js");
const { bytes, duration, moment, shellWord } = await import("../../../tools/console/page/text.js");

test("any name survives the address", () => {
  for (const name of ["a/b", "+svc/x y", "?&=#%", "\u{10feff}\n", "größe"]) {
    assert.equal(routeOf(link({ view: "keys", name })).name, name);
  }
  assert.equal(routeOf("").view, "overview");
});

test("what cannot be seen is spelled out", () => {
  assert.equal(visible("a\u{10feff}\x00\u202eb\n"), "a\\xff\\x00\\u202eb\\x0a");
  assert.deepEqual(h("samp", null, "a\n\r", 0, false).children, ["a\n\\x0d", "0", ""]);
});

test("numbers and times of any size have a text", () => {
  assert.deepEqual([0, 999, 1500, 2e9].map(bytes), ["0 B", "999 B", "1.5 kB", "2 GB"]);
  assert.deepEqual([-5, 59999, 60000, 7200000, 9e8].map(duration), ["0 s", "59 s", "1 min", "2 h", "10 d"]);
  assert.doesNotThrow(() => moment(2 ** 63));
});

test("a chart leaves a gap for an unknown value", () => {
  const drawn = (...values) => {
    const [, figures, picture] = chart("", values.map((value, i) => [i * 1000, value]), String).children;
    return [...figures.children.map((one) => one.children?.[0]), picture.children[1].props.d.replace(/[^ML]/g, "")];
  };
  assert.deepEqual(drawn(0, 0), ["0", "peak 0", "ML"]);
  assert.deepEqual(drawn(1, 2, null, 3, 1), ["1", "peak 3", "MLML"]);
  assert.deepEqual(drawn(1, 2, null), ["Unknown", "peak 2", "ML"]);
  for (const values of [[], [null], [null, null]]) assert.deepEqual(drawn(...values), ["Unknown", undefined, ""]);
});

test("a word for the shell is quoted", () => {
  assert.deepEqual(["a/b", "", "it's $HOME"].map(shellWord), ["a/b", "''", "'it'\\''s $HOME'"]);
  assert.equal(shellWord("a'\u{10feff}\n\u202e"), "$'a\\x27\\xff\\x0a\\xe2\\x80\\xae'");
});
