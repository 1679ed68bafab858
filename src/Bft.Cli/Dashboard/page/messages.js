// A topic's last messages, or those that a search finds. The text of the search is a part of the address.
import { address, remember } from "./address.js";
import { counted, html, messageOf, number } from "./dom.js";
import { messageView } from "./message.js";
import { button, card, note, searchField, VERIFIED } from "./parts.js";

/** @typedef {{messages: import("./message.js").Message[], stored: import("./message.js").Stored[], isOrdered: boolean}} Messages */
/** @typedef {{searched: number, matches: number, opaque: number, unread: number, next: string | null}} Progress */

const FIRST_COUNT = 10;
const COUNT_MAX = 1000;

/** @type {Progress} */
const NOT_BEGUN = { searched: 0, matches: 0, opaque: 0, unread: 0, next: "" };

/**
 * @param {import("./visit.js").Visit} visit
 * @param {string} topic
 */
export function messageBrowser(visit, topic) {
  const text = () => address().get("q") ?? "";
  const field = searchField("search", "Search the messages", "Payload, subject, key, id, header or sender …", text());
  const status = html("p", { id: "messages-note", class: "muted", role: "status" });
  const list = html("div", { id: "message-list" });
  const more = button("", () => {
    if (!list.ariaBusy) {
      void run(text() ? search : () => showLast(Math.min(COUNT_MAX, count * 5)));
    }
  });
  const form = html(
    "form", { class: "tools", role: "search" }, field, html("button", {}, "Search"), button("Refresh", begin));
  const title = document.title;
  let count = FIRST_COUNT;
  let progress = NOT_BEGUN;
  let reading = new AbortController();

  function begin() {
    document.title = text() ? `“${text()}” in ${title}` : title;
    progress = NOT_BEGUN;
    list.replaceChildren();
    more.hidden = true;
    more.textContent = text() ? "Search further back" : "Show more";
    void run(text() ? search : () => showLast(count));
  }

  /** @param {() => Promise<string>} read */
  async function run(read) {
    reading.abort();
    reading = new AbortController();
    const { signal } = reading;
    status.textContent = "Reading and verifying …";
    list.ariaBusy = "true";
    const sentence = await read().catch((error) => text()
      ? `The search stopped after ${counted(progress.searched, "message", "messages")}, and the rest is unread. ${messageOf(error)}`
      : messageOf(error));
    if (!signal.aborted) {
      status.textContent = sentence;
      list.ariaBusy = null;
    }
  }

  /** @param {number} wanted */
  async function showLast(wanted) {
    /** @type {Messages} */
    const answer = await visit.call("messages", { topic, count: String(wanted) }, { signal: reading.signal });
    count = wanted;
    list.replaceChildren(...viewsOf(answer).flatMap((view, place) => [...gapBefore(answer.messages, place), view]));
    more.hidden = answer.messages.length < count || count === COUNT_MAX;
    return describeLast(answer);
  }

  async function search() {
    /** @type {Messages & Progress} */
    const step = await visit.call("search", { topic, text: text(), next: progress.next ?? "" }, { signal: reading.signal });
    progress = {
      searched: progress.searched + step.searched,
      matches: progress.matches + step.matches,
      opaque: progress.opaque + step.opaque,
      unread: step.unread,
      next: step.next,
    };
    list.append(...viewsOf(step));
    more.hidden = step.next === null;
    return describe(progress, list.childElementCount);
  }

  form.addEventListener("submit", (event) => {
    event.preventDefault();
    remember({ q: field.value }, true);
    begin();
  });
  more.id = "more";
  begin();
  return card("messages", "Messages", VERIFIED, form, html("div", { class: "tools" }, status, more), list);
}

/** @param {Messages} answer */
function viewsOf({ messages, stored, isOrdered }) {
  return messages.map((message, place) => messageView(message, true, stored[place], isOrdered));
}

/**
 * The list has the messages that were stored last, so it can lack a batch that is ordered between two of them.
 * @param {import("./message.js").Message[]} messages
 * @param {number} place
 */
function gapBefore(messages, place) {
  const [later, earlier] = [messages[place - 1], messages[place]].map((message) => Number.parseInt(message?.orderPosition ?? ""));
  const missing = later - earlier - 1;
  return missing > 0 ? [note(`The order has ${counted(missing, "deleted or older batch", "deleted or older batches")} here.`)] : [];
}

/** @param {Messages} answer */
function describeLast({ messages, isOrdered }) {
  if (messages.length < 2) {
    return `The topic has ${counted(messages.length, "message", "messages")}.`;
  }
  const last = `These are the last ${number(messages.length)} messages`;
  if (!isOrdered) {
    return `${last}. Each publisher's newest comes first.`;
  }
  const hasUnplaced = messages.some((message) => !message.orderPosition);
  return `${last}, in the topic's order with the newest first.${hasUnplaced ? " Those without a position are in no agreed order." : ""}`;
}

/**
 * @param {Progress} progress
 * @param {number} listed
 */
function describe({ searched, matches, opaque, unread, next }, listed) {
  const found = matches === 0 ? "no match" : counted(matches, "match", "matches");
  const messages = counted(searched, "message", "messages");
  return [
    next === null
      ? `The search has read the whole topic, ${messages}, and found ${found}.`
      : `The search has read ${messages} so far, and found ${found} in them. About ${number(unread)} more are still unread.`,
    listed < matches && `Only ${number(listed)} matches are listed, so try a longer text.`,
    opaque > 0 && `It could not fully search ${counted(opaque, "payload that is", "payloads that are")} encrypted, malformed or in parts.`,
  ].filter(Boolean).join(" ");
}
