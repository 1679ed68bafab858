// The parts that the pages are made of: cards, tables and lists of facts.
import { html, update } from "./dom.js";

/** @typedef {import("./dom.js").Child} Child */

/** Every card says whether it shows what was verified here, or whose word it repeats. */
export const VERIFIED = "verified here";
export const WITNESSES_CLAIM = "witnesses' claims";

/** The pause between two readings of something that is large and seldom changes. */
export const SLOW_POLL_MS = 60_000;

/**
 * @param {string} id
 * @param {string} title
 * @param {string} source
 * @param {Child[]} children
 */
export function card(id, title, source, ...children) {
  return html(
    "section", { id, "aria-labelledby": `${id}-title` },
    html("h2", { id: `${id}-title` }, `${title} `, source && tag(source === VERIFIED ? "verified" : "claim", source)),
    ...children);
}

/** @param {Element} section */
export function half(section) {
  section.classList.add("half");
  return section;
}

/**
 * @param {string} tone
 * @param {Child[]} children
 */
export function tag(tone, ...children) {
  return html("span", { class: `tag ${tone}` }, ...children);
}

/** @param {Child[]} children */
export function note(...children) {
  return html("p", { class: "muted" }, ...children);
}

/**
 * @param {string} text
 * @param {() => unknown} onClick
 */
export function button(text, onClick) {
  const element = html("button", { type: "button" }, text);
  element.addEventListener("click", onClick);
  return element;
}

/**
 * @param {string} id
 * @param {string} label
 * @param {string} placeholder
 * @param {string} value
 */
export function searchField(id, label, placeholder, value) {
  const attributes = { id, type: "search", maxlength: 255, "aria-label": label, placeholder, value };
  return /** @type {HTMLInputElement} */ (html("input", attributes));
}

/**
 * On a phone, each row becomes a block in which the cells name their columns. Without rows, there is no table.
 * @param {string[]} columns Each is a title, which may be followed by a colon and its classes.
 * @param {Child[][]} rows
 */
export function table(columns, rows) {
  const heads = columns.map((column) => column.split(":"));
  return rows.length > 0 && html(
    "table", { class: "list" },
    html("thead", {}, html("tr", {}, ...heads.map(([title, kind = ""]) => html("th", { class: kind }, title)))),
    html("tbody", {}, ...rows.map((row) => html("tr", {}, ...heads.map(([title, kind = ""], place) =>
      html("td", { class: kind, "data-label": title }, row[place]))))));
}

/** @param {[string, Child][]} fields Those without a value are left out. */
export function facts(fields) {
  return html("dl", {}, ...fields.flatMap(([name, value]) => value ? [html("dt", {}, name), html("dd", {}, value)] : []));
}

/** @param {[string, string][]} fields */
export function figures(fields) {
  return html("dl", { class: "figures" }, ...fields.map(([name, value]) =>
    html("div", {}, html("dt", {}, name), html("dd", {}, value))));
}

/**
 * Keeps the cards of one topic, queue or client up to date, or says that there is no such thing.
 * @param {import("./visit.js").Visit} visit
 * @param {() => Promise<any>} ask
 * @param {(answer: any) => Child[]} cardsOf
 * @param {number} [pauseMs]
 */
export function details(visit, ask, cardsOf, pauseMs) {
  const cards = html("div", { class: "cards" });
  const status = note("Loading …");
  visit.poll(async () => {
    const answer = await ask();
    update(cards, answer.missing ? [html("p", { id: "missing", class: "banner warn" }, answer.missing)] : cardsOf(answer));
  }, status, pauseMs);
  return [status, cards];
}
