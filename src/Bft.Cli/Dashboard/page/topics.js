// The list of topics with their readers' lag.
import { ago, byId, call, html, messageOf, number, size, update } from "./dom.js";
import { chosenTopic, linkTo } from "./messages.js";

/**
 * @typedef {object} Topic
 * @property {string} name
 * @property {string} shown The name with its invisible characters as codes.
 * @property {number} publishers
 * @property {number} messages
 * @property {number} bytes
 * @property {boolean} isEstimate
 * @property {number} ageSeconds
 * @property {number | null} rate
 * @property {string} policy
 * @property {{kind: string, name: string, lag: number | null}[]} readers
 */

const prefix = /** @type {HTMLInputElement} */ (byId("prefix"));

// The name after which each page starts, up to the page that is shown.
let pages = [""];
let next = "";
let asked = 0;

prefix.addEventListener("input", () => turnTo([""]));
byId("next-topics").addEventListener("click", () => turnTo([...pages, next]));
byId("previous-topics").addEventListener("click", () => turnTo(pages.slice(0, Math.max(1, pages.length - 1))));

export async function refreshTopics() {
  const request = ++asked;
  try {
    /** @type {{topics: Topic[], next: string | null}} */
    const page = await call("topics", { prefix: prefix.value, after: pages.at(-1) ?? "" });
    if (request === asked) {
      next = page.next ?? "";
      update(byId("topic-rows"), page.topics.map(rowOf));
      byId("topic-table").hidden = page.topics.length === 0;
      byId("next-topics").hidden = page.next === null;
      byId("previous-topics").hidden = pages.length === 1;
      byId("topics-note").textContent = page.topics.length > 0 ? "" : "No such topic has messages that this identity may read.";
    }
  } catch (error) {
    byId("topics-note").textContent = `The list is not up to date. ${messageOf(error)}`;
  }
}

/** @param {string[]} starts */
function turnTo(starts) {
  pages = starts;
  void refreshTopics();
}

/** @param {Topic} topic */
function rowOf(topic) {
  return html(
    "tr", { class: topic.name === chosenTopic() ? "chosen" : "" },
    html("td", {}, html("a", { href: linkTo(topic.name) }, topic.shown), html("small", { class: "muted" }, topic.policy)),
    html("td", { class: "number wide" }, number(topic.publishers)),
    html("td", { class: "number" }, topic.isEstimate && "~", number(topic.messages)),
    html("td", { class: "number wide" }, size(topic.bytes)),
    html("td", { class: "number wide" }, topic.rate === null ? "…" : number(topic.rate, topic.rate > 0 && topic.rate < 10 ? 1 : 0)),
    html("td", { class: "number wide" }, ago(topic.ageSeconds)),
    html("td", {}, ...topic.readers.map((reader) => html(
      "span", { class: `tag ${reader.lag === 0 ? "good" : "warn"}` },
      `${reader.kind} ${reader.name}: `,
      reader.lag === null ? "unknown" : reader.lag === 0 ? "up to date" : `${number(reader.lag)} behind`))));
}
