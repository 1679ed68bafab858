// Shows the page that the address names. Each page builds its elements anew, and its work ends when the user leaves it.
import { address } from "./address.js";
import { openClient } from "./client.js";
import { openClients } from "./directory.js";
import { byId, shown } from "./dom.js";
import { openGroup, openLetter } from "./group.js";
import { openMessage } from "./message.js";
import { openOverview } from "./overview.js";
import { openProofs } from "./proofs.js";
import { openQueue, openQueues } from "./queues.js";
import { showCluster } from "./status.js";
import { openTopic } from "./topic.js";
import { Visit } from "./visit.js";
import { openWitnesses } from "./witnesses.js";

/** @typedef {{title: string, tab: string, open: (visit: Visit, name: string) => Element[]}} Page */

/** @type {Page} */
const OVERVIEW = { title: "Overview", tab: "#", open: openOverview };

/** @type {Map<string, Page>} The pages at #page=KEY. */
const LISTS = new Map([
  ["witnesses", { title: "Witnesses", tab: "#page=witnesses", open: openWitnesses }],
  ["queues", { title: "Queues", tab: "#page=queues", open: openQueues }],
  ["clients", { title: "Clients", tab: "#page=clients", open: openClients }],
  ["proofs", { title: "Proofs", tab: "#page=proofs", open: openProofs }],
]);

/** @type {Map<string, Page>} The pages at #KEY=NAME. */
const DETAILS = new Map([
  ["topic", { title: "Topic", tab: "#", open: openTopic }],
  ["group", { title: "Consumer group", tab: "#page=queues", open: openGroup }],
  ["message", { title: "Message", tab: "#", open: openMessage }],
  ["letter", { title: "Dead letter", tab: "#page=queues", open: openLetter }],
  ["queue", { title: "AMQP queue", tab: "#page=queues", open: openQueue }],
  ["client", { title: "Client", tab: "#page=clients", open: openClient }],
]);

let visit = new Visit();

function showPage() {
  visit.end();
  visit = new Visit();
  const fields = address();
  const [key, name] = [...fields].find(([one]) => DETAILS.has(one)) ?? ["", ""];
  const page = DETAILS.get(key) ?? LISTS.get(fields.get("page") ?? "") ?? OVERVIEW;
  const title = key ? `${page.title} ${shown(name)}` : page.title;
  document.title = `${title} · Bft`;
  byId("title").textContent = title;
  byId("title").className = key ? "" : "unseen";
  for (const link of document.querySelectorAll("nav a")) {
    link.ariaCurrent = link.getAttribute("href") !== page.tab ? null : key ? "true" : "page";
  }
  byId("page").replaceChildren(...page.open(visit, name));
  visit.call("status").then(showCluster, () => {});
}

window.addEventListener("hashchange", () => {
  showPage();

  // The link that had the focus is gone, so the keyboard and a screen reader continue at the new title.
  window.scrollTo(0, 0);
  byId("title").focus({ preventScroll: true });
});
showPage();
