// A small virtual DOM: pages are trees of plain objects, and the document is patched to match. So focus, selection and scrolling
// survive an update, and users' text is never parsed as HTML.

const SVG_TAGS = new Set(["svg", "path", "line", "circle"]);
// Matches bytes that are not valid UTF-8 (see page_text.h), and characters that hide or reorder other characters.
// eslint-disable-next-line no-control-regex
const UNSEEN = /[\u{10fe80}-\u{10feff}\x00-\x1f\x7f-\x9f\u200b\u2028-\u202e\u2066-\u2069\ufeff]/gu;

/** @param {string} text @param {string} kept  characters that stay as they are */
export function visible(text, kept = "") {
  return text.replace(UNSEEN, (letter) => {
    if (kept.includes(letter)) return letter;
    const code = letter.codePointAt(0) ?? 0;
    if (code > 0xff && code < 0x10fe80) return `\\u${code.toString(16)}`;
    return `\\x${(code & 0xff).toString(16).padStart(2, "0")}`;
  });
}

/**
 * @param {string} selector  "a.button.primary"
 * @param {Record<string, unknown> | null} [props]  attributes, handlers, and `vars` for the style
 * @param {...Child} children
 * @returns {VNode}
 */
export function h(selector, props, ...children) {
  const [tag, ...classes] = selector.split(".");
  const all = { ...props };
  if (classes.length > 0) all.class = [...classes, all.class || ""].join(" ").trim();
  /** @type {(VNode | string)[]} */
  const flat = [];
  /** @param {Child} child */
  const add = (child) => {
    if (Array.isArray(child)) child.forEach(add);
    else if (typeof child === "object" && child) flat.push(child);
    // A falsy child becomes an empty text node, so that its siblings keep their indexes.
    else flat.push(child || child === 0 ? visible(String(child), tag === "samp" ? "\t\n" : "") : "");
  };
  children.forEach(add);
  return { tag: tag || "div", props: all, children: flat };
}

/** @type {WeakMap<Node, VNode>} */
const drawn = new WeakMap();

/** @param {HTMLElement | SVGElement} element @param {string} name @param {unknown} value */
function setProperty(element, name, value) {
  if (name.startsWith("on")) {
    Reflect.set(element, name, value || null);
  } else if (name === "vars") {
    for (const [key, each] of Object.entries(value ?? {})) element.style.setProperty(`--${key}`, String(each));
  } else if (name === "value" && element instanceof HTMLInputElement) {
    if (element.value !== value) element.value = String(value ?? "");
  } else if (value === false || value === undefined || value === null) {
    element.removeAttribute(name);
  } else if (name !== "key") {
    element.setAttribute(name, value === true ? "" : visible(String(value)));
  }
}

/** @param {Node | undefined} node @param {VNode | string} wanted @returns {Node} */
function patched(node, wanted) {
  if (typeof wanted === "string") {
    if (!(node instanceof Text)) return document.createTextNode(wanted);
    if (node.data !== wanted) node.data = wanted;
    return node;
  }
  const before = node && drawn.get(node);
  if (node && before === wanted) return node;
  const fits = before?.tag === wanted.tag && before.props.key === wanted.props.key;
  const element = fits ? /** @type {HTMLElement} */ (node)
    : SVG_TAGS.has(wanted.tag) ? document.createElementNS("http://www.w3.org/2000/svg", wanted.tag)
    : document.createElement(wanted.tag);
  const old = fits ? before.props : {};
  for (const name of Object.keys({ ...old, ...wanted.props })) {
    if (old[name] !== wanted.props[name]) setProperty(element, name, wanted.props[name]);
  }
  drawn.set(element, wanted);
  patchChildren(element, wanted.children);
  return element;
}

/** @param {Element} parent @param {(VNode | string)[]} children */
function patchChildren(parent, children) {
  if (children.length === 0 && !parent.firstChild) return;
  const nodes = [...parent.childNodes];
  children.forEach((child, i) => {
    const node = patched(nodes[i], child);
    if (i >= nodes.length) parent.append(node);
    else if (node !== nodes[i]) nodes[i].replaceWith(node);
  });
  for (const node of nodes.slice(children.length)) node.remove();
}

/** @param {string} id @param {...Child} children */
export function draw(id, ...children) {
  const parent = document.getElementById(id);
  if (parent) patchChildren(parent, h("", null, children).children);
}
