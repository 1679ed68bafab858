// The page of one consumer group: its jobs, members and dead letters. It changes nothing.
import { clientLink, clientLinks, topicLink } from "./address.js";
import { ago, html, messageOf, number, update } from "./dom.js";
import { IDLE_NOTE, JOB_COLUMNS, jobCells, memberName, MEMBERS_CLAIM, toneOf, whyEmpty } from "./groups.js";
import { button, card, details, facts, note, table, tag, VERIFIED } from "./parts.js";

/** @typedef {import("./visit.js").Visit} Visit */

/**
 * @typedef {object} Letter
 * @property {string} id
 * @property {string} exactTopic
 * @property {string} sender
 * @property {string | null} client
 * @property {number} deliveries
 * @property {string} job
 * @property {string} reason
 */

/**
 * @param {Visit} visit
 * @param {string} name
 */
export function openGroup(visit, name) {
  const dead = deadLetters(visit, name);

  // The list costs a reading of all dead letters, so it is read again only when their number changes.
  let counts = "";
  const parts = details(visit, async () => {
    /** @type {import("./groups.js").Group & {missing?: string}} */
    const group = await visit.call("group", { group: name });
    dead.section.hidden = Boolean(group.missing);
    const before = counts;
    counts = group.missing ? "" : JSON.stringify(group.topics.map((topic) => topic.deadLetters));
    if (counts && counts !== before) {
      void dead.read();
    }
    return group;
  }, cardsOf);
  return [...parts, dead.section];
}

/** @param {import("./groups.js").Group & {allowed: string[]}} group */
function cardsOf(group) {
  const members = group.topics.flatMap((topic) => topic.members.map((member) => [
    memberName(member), topicLink(topic.exactName), tag(toneOf(member), member.state), number(member.jobs),
    member.leader ? "leader" : "worker", ago(member.ageSeconds),
  ]));
  return [
    card("jobs", "Jobs", MEMBERS_CLAIM, table(JOB_COLUMNS, group.topics.map(jobCells)) || note(whyEmpty(group))),
    !group.problem && card(
      "members", "Members", MEMBERS_CLAIM,
      table(["Member", "Topic", "State", "Jobs:number", "Role", "Last heard:number"], members),
      note(members.length > 0 ? IDLE_NOTE : "The group has no members now.")),
    card("rights", "Rights", VERIFIED, facts([["May join", clientLinks(group.allowed)]])),
  ];
}

/**
 * @param {Visit} visit
 * @param {string} group
 */
function deadLetters(visit, group) {
  const rows = html("div", { id: "dead-rows" });
  const status = html("p", { class: "muted", role: "status" });
  const tools = html("div", { class: "tools" }, button("Refresh", read));
  const section = card("dead", "Dead letters", MEMBERS_CLAIM, tools, rows, status);
  section.hidden = true;
  let reading = new AbortController();

  async function read() {
    reading.abort();
    reading = new AbortController();
    const { signal } = reading;
    status.textContent = "Reading and verifying …";
    try {
      /** @type {{count: number, letters: Letter[]}} */
      const { count, letters } = await visit.call("dead", { group }, { signal });
      update(rows, [table(["Id:mono", "Topic", "Sender", "Deliveries:number", "Job", "Reason"], letters.map(letterRow))]);
      const extent = count > letters.length ? `These are the first ${number(letters.length)} of ${number(count)}. ` : "";
      status.textContent = count === 0 ? "The group has no dead letters." : `${extent}Use bft dead to show, retry or drop a letter.`;
    } catch (error) {
      if (!signal.aborted) {
        status.textContent = messageOf(error);
      }
    }
  }

  return { section, read };
}

/** @param {Letter} letter */
function letterRow(letter) {
  return [
    letter.id, topicLink(letter.exactTopic), letter.client === null ? letter.sender : clientLink(letter.client),
    number(letter.deliveries), html("code", {}, letter.job), letter.reason,
  ];
}
