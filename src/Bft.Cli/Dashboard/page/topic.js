// The page of one topic: its figures, readers, rights, messages and streams.
import { clientLink, clientLinks, entryLink } from "./address.js";
import { ago, html, number, size, update } from "./dom.js";
import { messageBrowser } from "./messages.js";
import { card, details, facts, figures, half, note, table, VERIFIED, WITNESSES_CLAIM } from "./parts.js";
import { rateOf, readersOf } from "./topics.js";

/**
 * @typedef {object} Stream
 * @property {string} id
 * @property {string} publisher
 * @property {number} start
 * @property {number} end
 * @property {number} messages
 * @property {boolean} isEstimate
 * @property {number | null} oldestSeconds
 */

/**
 * @typedef {object} Details
 * @property {string} [missing]
 * @property {boolean} mayRead
 * @property {import("./topics.js").Topic | null} figures
 * @property {import("./directory.js").Entry} entry
 * @property {string} source
 * @property {string} keeps
 * @property {boolean} isOrdered
 * @property {string | null} whyStalled
 * @property {number} streamCount
 * @property {Stream[]} streams
 */

/**
 * @param {import("./visit.js").Visit} visit
 * @param {string} name
 */
export function openTopic(visit, name) {
  const messages = html("div", { class: "cards" });
  const streams = html("div", { class: "cards" });
  const parts = details(visit, async () => {
    /** @type {Details} */
    const topic = await visit.call("topic", { topic: name });
    if (!topic.mayRead) {
      update(messages, [!topic.missing && note("This identity may not read the topic's messages and streams.")]);
    } else if (!messages.querySelector("section")) {
      messages.replaceChildren(messageBrowser(visit, name));
    }
    update(streams, [topic.streamCount > 0 && streamsCard(topic)]);
    return topic;
  }, (topic) => [
    topic.whyStalled && html("p", { id: "stall", class: "banner bad" }, `The order is stalled, so its readers wait. ${topic.whyStalled}`),
    half(figuresCard(topic)),
    half(rightsCard(topic)),
  ]);
  return [...parts, messages, streams];
}

/** @param {Details} details */
function figuresCard({ figures: topic, mayRead }) {
  if (!topic) {
    return card("figures", "Figures", WITNESSES_CLAIM, note(mayRead ? "The topic has no messages." : "This identity sees no figures."));
  }
  return card(
    "figures", "Figures", WITNESSES_CLAIM,
    figures([
      ["Messages", (topic.isEstimate ? "~" : "") + number(topic.messages)],
      ["Size", size(topic.bytes)],
      ["Messages/s", rateOf(topic)],
      ["Publishers", number(topic.publishers)],
    ]),
    facts([
      ["Last activity", ago(topic.ageSeconds)],
      ["Readers", readersOf(topic) || "No group or cursor is known here."],
      ["Held", topic.holds.map((hold) => `${hold}.`).join(" ")],
    ]));
}

/** @param {Details} topic */
function rightsCard(topic) {
  return card("rights", "Rights and retention", VERIFIED, facts([
    ["Publish", clientLinks(topic.entry.publish)],
    ["Read", clientLinks(topic.entry.read)],
    ["Keeps", topic.keeps],
    ["Order", topic.isOrdered && "All publishers' messages have one order."],
    ["Entry", html("span", {}, entryLink(topic.entry.name), ` (${topic.source})`)],
  ]));
}

/** @param {Details} topic */
function streamsCard({ streams, streamCount }) {
  return card(
    "streams", "Streams", WITNESSES_CLAIM,
    table(["Publisher", "Stream:mono", "Batches:number", "Messages:number", "Oldest:number"], streams.map((stream) => [
      clientLink(stream.publisher),
      html("span", { title: stream.id }, stream.id.slice(0, 16)),
      stream.start < stream.end ? `${number(stream.start)} to ${number(stream.end - 1)}` : "none",
      (stream.isEstimate ? "~" : "") + number(stream.messages),
      stream.oldestSeconds !== null && ago(stream.oldestSeconds),
    ])),
    streamCount > streams.length && note(`These are the longest ${number(streams.length)} of ${number(streamCount)} streams.`));
}
