// One verified message: a line that opens to show its fields and its certificate.
import { address, clientLink, link, topicLink } from "./address.js";
import { html, size, time } from "./dom.js";
import { card, details, facts, SLOW_POLL_MS, VERIFIED } from "./parts.js";

/**
 * @typedef {object} Message
 * @property {string} topic
 * @property {string} position Its place in its publisher's stream.
 * @property {string} [orderPosition] Its position in the topic's order.
 * @property {string} publisher
 * @property {string} publisherKey
 * @property {string} subject
 * @property {string} key
 * @property {string | null} id
 * @property {string[]} headers
 * @property {string | null} sent
 * @property {number} bytes
 * @property {string} payload
 * @property {string | null} note
 * @property {number[]} signers
 * @property {string} certifiedBatch
 * @property {string} certifiedDigest
 * @property {number} [neighbours] How many other messages its receipt reveals.
 * @property {{field: string, excerpt: string}} [found] Where a search has found its text.
 */

/** @typedef {{time: string, isExact: boolean} | null} Stored */

/**
 * @param {Message} message
 * @param {boolean} hasReceipt Whether to offer the receipt.
 * @param {Stored} stored
 * @param {boolean} isOrdered Whether its topic has an order.
 */
export function messageView(message, hasReceipt, stored = null, isOrdered = false) {
  const storedAt = stored && `${stored.isExact ? "" : "by "}${time(stored.time)}`;
  const inOrder = message.orderPosition
    ? `${message.orderPosition} in the topic's order`
    : "None was found. The message still waits for one, or its position is deleted or too far back to look up.";
  const receipt = `api/receipt?${new URLSearchParams({ topic: message.topic, position: message.position })}`;
  const download = message.neighbours
    ? html("a", { class: "button", href: `${receipt}&neighbours`, download: "" },
      `Download the receipt, which also reveals ${message.neighbours} other message${message.neighbours === 1 ? "" : "s"}`)
    : html("a", { class: "button", href: receipt, download: "" }, "Download the receipt");
  /** @type {[string, import("./dom.js").Child][]} */
  const fields = [
    ["Payload", html("pre", {}, message.payload)],
    ["Size", `${size(message.bytes)}${message.note ? `, ${message.note}` : ""}`],
    ["Topic", !hasReceipt && topicLink(message.topic)],
    ["Sent", message.sent && `${time(message.sent)}, says the publisher`],
    ["Stored", storedAt && `${storedAt}, say the witnesses`],
    ["Subject", message.subject],
    ["Key", message.key],
    ["Id", message.id],
    ["Headers", message.headers.length > 0 && html("pre", {}, message.headers.join("\n"))],
    ["Publisher", html("span", {}, clientLink(message.publisher), " ", html("span", { class: "mono muted" }, message.publisherKey))],
    ["Position", isOrdered && inOrder],
    ["In its stream", html("span", { class: "mono" }, message.position)],
    ["Link", hasReceipt && link({ message: message.position, topic: message.topic }, "The whole message on a page of its own")],
    ["Signed by", html("span", {}, ...message.signers.map((signer) => html("span", { class: "tag good" }, `✓ witness ${signer}`)))],
    ["Certificate", html("span", {}, `for batch ${message.certifiedBatch} `, html("span", { class: "mono muted" }, message.certifiedDigest))],
    ["Receipt", hasReceipt && download],
  ];
  return html(
    "details", {},
    html(
      "summary", {},
      isOrdered && html("span", { class: `position ${message.orderPosition ? "mono" : "muted"}` }, message.orderPosition ?? "no position"),
      html("span", { class: "who" }, message.publisher),
      html("span", { class: "subject muted" }, message.subject),
      html("code", { class: "preview" }, previewOf(message)),
      storedAt && html("span", { class: "time wide muted" }, storedAt),
      html("span", { class: "tag good" }, `✓ ${message.signers.length} signed`)),
    facts(fields));
}

/**
 * @param {import("./visit.js").Visit} visit
 * @param {string} position
 */
export function openMessage(visit, position) {
  const topic = address().get("topic") ?? "";
  return details(visit, () => visit.call("message", { topic, position }), ({ messages, stored, isOrdered }) => {
    const view = messageView(messages[0], true, stored[0], isOrdered);
    view.setAttribute("open", "");
    return [card("message", "Message", VERIFIED, html("p", {}, "In the topic ", topicLink(topic)), view)];
  }, SLOW_POLL_MS);
}

/** @param {Message} message */
function previewOf({ found, note, payload }) {
  if (found?.field === "payload") {
    return found.excerpt;
  }
  return (found ? `(${found.field}: ${found.excerpt}) ` : "") + (note ? `(${note})` : payload.slice(0, 200));
}
