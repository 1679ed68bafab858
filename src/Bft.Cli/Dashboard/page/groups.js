// The list of the consumer groups, and the figures that it shares with the page of one group.
import { clientLink, groupLink, topicLink } from "./address.js";
import { ago, counted, html, number, update } from "./dom.js";
import { card, note, table, tag } from "./parts.js";

/** @typedef {{name: string, client: string | null, state: string, jobs: number, leader: boolean, ageSeconds: number}} Member */

/**
 * @typedef {object} GroupTopic
 * @property {string} exactName
 * @property {boolean} isProgressLost
 * @property {boolean} isExact
 * @property {number} open
 * @property {number} running
 * @property {number} delayed
 * @property {number | null} deadLetters
 * @property {number | null} oldestSeconds
 * @property {string[]} failing
 * @property {Member[]} members
 */

/** @typedef {{name: string, problem: string | null, mayLackTopics: boolean, topics: GroupTopic[]}} Group */

export const MEMBERS_CLAIM = "members' claims";
export const IDLE_NOTE = "An idle group writes nothing, so all its members may have crashed since it was last heard.";
export const JOB_COLUMNS = ["Topic", "Open:number", "Running:number", "Delayed:number", "Oldest job:number", "Dead:number"];

/** @param {import("./visit.js").Visit} visit */
export function groupList(visit) {
  const rows = html("div", { id: "group-rows" });
  const status = note("Loading …");
  visit.poll(async () => {
    /** @type {{groups: Group[], hasMore: boolean}} */
    const { groups, hasMore } = await visit.call("groups");
    update(rows, [table(["Group", ...JOB_COLUMNS, "Members"], groups.flatMap(rowsOf))]);
    return (groups.length > 0 ? IDLE_NOTE : "No consumer group has progress that this identity may read.")
      + (hasMore ? " There are more groups, which bft group show can show." : "");
  }, status);
  return card("groups", "Consumer groups", MEMBERS_CLAIM, rows, status);
}

/** @param {Group} group */
export function whyEmpty(group) {
  return group.problem
    ?? (group.mayLackTopics ? "Retention has deleted its progress. It needs bft group reset." : "It has no topic to show.");
}

/** @param {GroupTopic} topic */
export function jobCells(topic) {
  const about = topic.isExact ? "" : "~";
  const isKnown = !topic.isProgressLost;
  return [
    topicLink(topic.exactName),
    isKnown ? about + number(topic.open) : tag("bad", "progress lost"),
    isKnown && number(topic.running),
    isKnown && html("span", {}, about + number(topic.delayed), topic.failing.length > 0 && " ", topic.failing.length > 0 && tag("bad", "failing")),
    topic.oldestSeconds !== null && ago(topic.oldestSeconds),
    topic.deadLetters === null ? "unknown" : topic.deadLetters === 0 ? `${about}0` : tag("bad", about + number(topic.deadLetters)),
  ];
}

/** @param {Member} member */
export function memberName({ client, name }) {
  return client === null ? name : clientLink(client);
}

/** @param {Member} member */
export function toneOf({ state }) {
  return state === "working" ? "good" : state === "silent" ? "bad" : "claim";
}

/** @param {Group} group */
function rowsOf(group) {
  if (group.topics.length === 0) {
    return [[groupLink(group.name), html("span", { class: "muted" }, whyEmpty(group))]];
  }
  return group.topics.map((topic) => [
    groupLink(group.name),
    ...jobCells(topic),
    html("span", {}, topic.members.length === 0 && "none", ...topic.members.map((member) => tag(
      toneOf(member), memberName(member), `: ${member.state}`,
      member.jobs > 0 && `, ${counted(member.jobs, "job", "jobs")}`,
      member.state !== "working" && `, heard ${ago(member.ageSeconds)}`))),
  ]);
}
