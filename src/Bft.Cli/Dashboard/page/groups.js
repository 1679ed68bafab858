// The consumer groups with their members, and the dead letters of one of them. The page changes nothing.
import { ago, byId, call, counted, html, messageOf, number, update } from "./dom.js";

/**
 * @typedef {object} GroupTopic
 * @property {string} name
 * @property {boolean} isProgressLost
 * @property {boolean} isExact
 * @property {number} open
 * @property {number} running
 * @property {number} delayed
 * @property {number | null} deadLetters
 * @property {number | null} oldestSeconds
 * @property {{name: string, state: string, jobs: number, partitions: number, ageSeconds: number}[]} members
 */

/** @typedef {{name: string, shown: string, problem: string | null, mayLackTopics: boolean, topics: GroupTopic[]}} Group */
/** @typedef {{id: string, topic: string, sender: string, deliveries: number, job: string, reason: string}} Letter */

let asked = 0;

// A refresh replaces the buttons, so the table listens for them.
byId("group-rows").addEventListener("click", ({ target }) => {
  if (target instanceof HTMLButtonElement) {
    void showDeadLetters(target.value, target.dataset["shown"] ?? "");
  }
});

export async function refreshGroups() {
  try {
    /** @type {{groups: Group[], hasMore: boolean}} */
    const { groups, hasMore } = await call("groups");
    update(byId("group-rows"), groups.flatMap(rowsOf));
    byId("groups").hidden = groups.length === 0;
    byId("groups-note").textContent = "An idle member writes nothing, so it may have crashed since it was last heard."
      + (hasMore ? " There are more groups, which bft group show can show." : "");
  } catch (error) {
    byId("groups-note").textContent = `The list is not up to date. ${messageOf(error)}`;
  }
}

/**
 * @param {string} group
 * @param {string} shown
 */
async function showDeadLetters(group, shown) {
  const [request, note] = [++asked, byId("dead-note")];
  byId("dead").hidden = false;
  byId("dead-title").textContent = `Dead letters of ${shown}`;
  byId("dead-rows").replaceChildren();
  note.textContent = "Reading and verifying …";
  try {
    /** @type {{count: number, letters: Letter[]}} */
    const { count, letters } = await call("dead", { group });
    if (request === asked) {
      byId("dead-rows").replaceChildren(...letters.map(letterRow));
      note.textContent = (count > letters.length ? `These are the first ${number(letters.length)} of ${number(count)}. ` : "")
        + "Use bft dead to show, retry or drop a letter.";
    }
  } catch (error) {
    note.textContent = request === asked ? messageOf(error) : note.textContent;
  }
}

/** @param {Group} group */
function rowsOf(group) {
  const lack = group.mayLackTopics ? "Retention has deleted its progress. It needs bft group reset." : "It has no topic to show.";
  return group.topics.length > 0 ? group.topics.map((topic) => topicRow(group, topic)) : [html(
    "tr", { class: "empty" },
    html("td", {}, group.shown),
    html("td", { colspan: 7, class: "muted" }, group.problem ?? lack))];
}

/**
 * @param {Group} group
 * @param {GroupTopic} topic
 */
function topicRow(group, topic) {
  const about = topic.isExact ? "" : "~";
  const isKnown = !topic.isProgressLost;
  return html(
    "tr", {},
    html("td", {}, group.shown),
    html("td", {}, topic.name),
    html("td", { class: "number" }, isKnown ? about + number(topic.open) : html("span", { class: "tag bad" }, "progress lost")),
    html("td", { class: "number wide" }, isKnown && number(topic.running)),
    html("td", { class: "number wide" }, isKnown && about + number(topic.delayed)),
    html("td", { class: "number wide" }, topic.oldestSeconds !== null && ago(topic.oldestSeconds)),
    html("td", { class: "number" }, topic.deadLetters === null ? "unknown" : topic.deadLetters === 0 ? `${about}0` : html(
      "button", { type: "button", value: group.name, "data-shown": group.shown, title: "Show the group's dead letters" },
      about + number(topic.deadLetters))),
    html("td", { class: "wide" }, topic.members.length === 0 && "none", ...topic.members.map((member) => html(
      "span",
      {
        class: `tag ${member.state === "working" ? "good" : member.state === "silent" ? "bad" : "claim"}`,
        title: counted(member.partitions, "partition", "partitions"),
      },
      `${member.name}: ${member.state}`,
      member.jobs > 0 && `, ${counted(member.jobs, "job", "jobs")}`,
      member.state !== "working" && `, heard ${ago(member.ageSeconds)}`))));
}

/** @param {Letter} letter */
function letterRow(letter) {
  return html(
    "tr", {},
    html("td", { class: "mono" }, letter.id),
    html("td", { class: "wide" }, letter.topic),
    html("td", { class: "wide" }, letter.sender),
    html("td", { class: "number wide" }, number(letter.deliveries)),
    html("td", {}, html("code", {}, letter.job)),
    html("td", {}, letter.reason));
}
