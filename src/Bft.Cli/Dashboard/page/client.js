// The page of one client: its key, rights, groups and mailbox.
import { entryLink, groupLink, link, topicLink } from "./address.js";
import { ago, html, number, shown, size } from "./dom.js";
import { card, details, facts, half, note, table, VERIFIED, WITNESSES_CLAIM } from "./parts.js";
import { faultyClients, watchEvidence } from "./status.js";

/** @typedef {{topic: string, mayList: boolean, messages: number, bytes: number, ageSeconds: number | null}} Mailbox */

/**
 * @typedef {object} Client
 * @property {string} name
 * @property {string} key
 * @property {string | null} adminOf
 * @property {number} weight
 * @property {string} rates
 * @property {string} source
 * @property {{name: string, mayPublish: boolean, mayRead: boolean, source: string}[]} rights
 * @property {boolean} hasMoreRights
 * @property {string[]} groups
 * @property {boolean} hasMoreGroups
 * @property {Mailbox | null} mailbox
 */

/**
 * @param {import("./visit.js").Visit} visit
 * @param {string} name
 */
export function openClient(visit, name) {
  watchEvidence(visit);
  return details(visit, () => visit.call("client", { client: name }), cardsOf);
}

/** @param {Client} client */
function cardsOf(client) {
  const rights = client.rights.map((right) =>
    [entryLink(right.name), right.mayPublish ? "yes" : "no", right.mayRead ? "yes" : "no", right.source]);
  return [
    faultyClients.has(shown(client.name))
      && html("p", { class: "banner bad" }, "This client's key is proven faulty. ", link({ page: "proofs" }, "See the evidence.")),
    card("key", "Key and limits", VERIFIED, facts([
      ["Name", shown(client.name)],
      ["Key", html("span", { class: "mono" }, client.key)],
      ["Admin of", client.adminOf],
      ["Weight", number(client.weight)],
      ["Rates", client.rates],
      ["From", client.source],
    ])),
    card(
      "rights", "Rights", VERIFIED,
      table(["Topics", "Publish", "Read", "From"], rights) || note("No entry gives this client a right."),
      client.hasMoreRights && note("Only the first entries are shown.")),
    half(card(
      "groups", "Groups that it may join", VERIFIED,
      client.groups.length === 0
        ? note("No group's entry includes this client.")
        : html("ul", { class: "names" }, ...client.groups.map((group) => html("li", {}, groupLink(group)))),
      client.hasMoreGroups && note("Only the first groups are shown."))),
    half(card("mailbox", "Mailbox", WITNESSES_CLAIM, mailboxOf(client.mailbox))),
  ];
}

/** @param {Mailbox | null} mailbox */
function mailboxOf(mailbox) {
  if (!mailbox) {
    return note("This client has no mailbox.");
  }
  if (!mailbox.mayList) {
    return note("This identity may not read ", topicLink(mailbox.topic), ".");
  }
  return facts([
    ["Topic", topicLink(mailbox.topic)],
    ["Messages", number(mailbox.messages)],
    ["Size", size(mailbox.bytes)],
    ["Last activity", mailbox.ageSeconds !== null && ago(mailbox.ageSeconds)],
  ]);
}
