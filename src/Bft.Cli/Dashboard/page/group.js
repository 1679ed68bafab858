// The page of one consumer group: its jobs, members and dead letters. It changes nothing.
import { address, clientLink, clientLinks, groupLink, link, remember, topicLink } from "./address.js";
import { ago, html, number, update } from "./dom.js";
import { IDLE_NOTE, JOB_COLUMNS, jobCells, memberName, MEMBERS_CLAIM, toneOf, whyEmpty } from "./groups.js";
import { button, card, details, facts, note, SLOW_POLL_MS, table, tag, VERIFIED } from "./parts.js";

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
  const parts = details(visit, async () => {
    /** @type {{missing?: string}} */
    const group = await visit.call("group", { group: name });
    dead.hidden = Boolean(group.missing);
    return group;
  }, cardsOf);
  return [...parts, dead];
}

/**
 * @param {Visit} visit
 * @param {string} letter
 */
export function openLetter(visit, letter) {
  const group = address().get("group") ?? "";
  return details(visit, () => visit.call("letter", { group, letter }), ({ fields, payload }) => [card(
    "letter", "Dead letter", MEMBERS_CLAIM,
    facts([["Group", groupLink(group)], ...fields, ["Job", payload !== null && html("pre", {}, payload)]]))], SLOW_POLL_MS);
}

/** @param {import("./groups.js").Group & {allowed: string[]}} group */
function cardsOf(group) {
  const members = group.topics.flatMap((topic) => topic.members.map((member) => [
    memberName(member), topicLink(topic.exactName), tag(toneOf(member), member.state), number(member.jobs),
    member.leader ? "leader" : "worker", ago(member.ageSeconds),
  ]));
  return [
    card(
      "jobs", "Jobs", MEMBERS_CLAIM, table(JOB_COLUMNS, group.topics.map(jobCells)) || note(whyEmpty(group)),
      ...group.topics.flatMap((topic) => topic.failing).map((sentence) => html("p", { class: "banner warn" }, sentence))),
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
  const status = html("p", { class: "muted", role: "status" }, "Reading and verifying …");
  let shownPage = 1;
  const newer = button("Newer", () => turnTo(shownPage - 1));
  const older = button("Older", () => turnTo(shownPage + 1));
  const tools = html("div", { class: "tools" }, button("Refresh", () => read()), newer, older);
  const section = card("dead", "Dead letters", MEMBERS_CLAIM, tools, rows, status);
  section.hidden = newer.hidden = older.hidden = true;

  // The list costs a reading of all dead letters, so its pauses are long.
  const read = visit.poll(async (request) => {
    /** @type {{count: number, page: number, pages: number, warnings: string[], letters: Letter[]}} */
    const { count, page, pages, warnings, letters } =
      await visit.call("dead", { group, page: address().get("dead") ?? "1" }, request);
    shownPage = page;
    newer.hidden = page === 1;
    older.hidden = page === pages;
    update(rows, [table(["Id:mono", "Topic", "Sender", "Deliveries:number", "Job", "Reason"], letters.map((one) => letterRow(one, group)))]);
    const extent = pages > 1 ? `This is page ${page} of ${pages}, of ${number(count)} letters. Each worker's newest come first. ` : "";
    const sentences = count > 0 ? [`${extent}Use bft dead to retry or remove a letter.`, ...warnings] : warnings;
    return sentences.join(" ") || "The group has no dead letters.";
  }, status, 3000, 20);

  /** @param {number} page */
  function turnTo(page) {
    remember({ dead: page === 1 ? "" : String(page) }, true);
    void read();
  }

  return section;
}

/**
 * @param {Letter} letter
 * @param {string} group
 */
function letterRow(letter, group) {
  return [
    link({ letter: letter.id, group }, letter.id), topicLink(letter.exactTopic),
    letter.client === null ? letter.sender : clientLink(letter.client), number(letter.deliveries), html("code", {}, letter.job), letter.reason,
  ];
}
