// The message browser. The chosen topic is kept in the address, so that links and the back button work.
import { byId, call, counted, html, messageOf, size, time } from "./dom.js";

/**
 * @typedef {object} Message
 * @property {string} topic
 * @property {string} position
 * @property {string} publisher
 * @property {string} publisherKey
 * @property {string} subject
 * @property {string} key
 * @property {string[]} headers
 * @property {string | null} sent
 * @property {number} bytes
 * @property {string} payload
 * @property {string | null} note
 * @property {number[]} signers
 * @property {string} certifiedBatch
 * @property {string} certifiedDigest
 */

/** @typedef {{time: string, isExact: boolean} | null} Stored */

const FIRST_COUNT = 10;
const COUNT_MAX = 1000;

let count = FIRST_COUNT;
let asked = 0;

byId("refresh-messages").addEventListener("click", () => void showMessages(count));
byId("more-messages").addEventListener("click", () => void showMessages(Math.min(COUNT_MAX, count * 5)));

export function chosenTopic() {
  return new URLSearchParams(location.hash.slice(1)).get("topic");
}

/** @param {string} topic */
export function linkTo(topic) {
  return `#${new URLSearchParams({ topic })}`;
}

export async function showMessages(wanted = FIRST_COUNT) {
  const [topic, request, note] = [chosenTopic(), ++asked, byId("messages-note")];
  count = wanted;
  byId("messages-topic").textContent = topic && `of ${topic}`;
  byId("message-tools").hidden = !topic;
  byId("message-list").replaceChildren();
  note.textContent = topic ? "Reading and verifying …" : "Choose a topic to see its last messages.";
  if (!topic) {
    return;
  }
  try {
    /** @type {{messages: Message[], stored: Stored[]}} */
    const { messages, stored } = await call("messages", { topic, count: String(count) });
    if (request === asked) {
      note.textContent = `The last ${counted(messages.length, "message", "messages")}. Each publisher's newest comes first.`;
      byId("more-messages").hidden = messages.length < count || count === COUNT_MAX;
      byId("message-list").replaceChildren(...messages.map((message, place) => messageView(message, true, stored[place])));
    }
  } catch (error) {
    note.textContent = request === asked ? messageOf(error) : note.textContent;
  }
}

/**
 * @param {Message} message
 * @param {boolean} hasReceipt Whether to offer the receipt.
 * @param {Stored} stored
 */
export function messageView(message, hasReceipt, stored = null) {
  const storedAt = stored && `${stored.isExact ? "" : "by "}${time(stored.time)}`;
  const [stream, batch, index] = message.position.split(":");
  const receipt = `api/receipt?${new URLSearchParams({ topic: message.topic, position: message.position })}`;
  /** @type {[string, import("./dom.js").Child][]} */
  const fields = [
    ["Payload", html("pre", {}, message.payload)],
    ["Size", `${size(message.bytes)}${message.note ? `, ${message.note}` : ""}`],
    ["Topic", !hasReceipt && message.topic],
    ["Sent", message.sent && `${time(message.sent)}, says the publisher`],
    ["Stored", storedAt && `${storedAt}, say the witnesses`],
    ["Subject", message.subject],
    ["Key", message.key],
    ["Headers", message.headers.length > 0 && html("pre", {}, message.headers.join("\n"))],
    ["Publisher", html("span", {}, `${message.publisher} `, html("span", { class: "mono muted" }, message.publisherKey))],
    ["Position", html("span", { class: "mono" }, `${stream}:${batch}:${index}`)],
    ["Signed by", html("span", {}, ...message.signers.map((signer) => html("span", { class: "tag good" }, `✓ witness ${signer}`)))],
    ["Certificate", html("span", {}, `for batch ${message.certifiedBatch} `, html("span", { class: "mono muted" }, message.certifiedDigest))],
    ["Receipt", hasReceipt && html("a", { class: "button", href: receipt, download: "" }, "Download the receipt")],
  ];
  return html(
    "details", {},
    html(
      "summary", {},
      html("span", { class: "who" }, `${message.publisher} ${batch}:${index}`),
      html("span", { class: "subject muted" }, message.subject),
      html("code", { class: "preview" }, message.note ? `(${message.note})` : message.payload.slice(0, 200)),
      storedAt && html("span", { class: "time wide muted" }, storedAt),
      html("span", { class: "tag good" }, `✓ ${message.signers.length} signed`)),
    html("dl", {}, ...fields.flatMap(([name, value]) => value ? [html("dt", {}, name), html("dd", {}, value)] : [])));
}
