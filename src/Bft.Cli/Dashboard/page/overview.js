// The first page: the cluster's findings, its health, its load, its shares of the disk and its topics.
import { link } from "./address.js";
import { html, number, size, update } from "./dom.js";
import { card, half, note, table, WITNESSES_CLAIM } from "./parts.js";
import { plotOf } from "./plots.js";
import { watchStatus } from "./status.js";
import { topicList } from "./topics.js";
import { judgeAll, showTolerance, toleranceBanner } from "./witnesses.js";

/** More shares are shown only if they are half used. */
const SHARES_SHOWN = 5;

/** @param {import("./visit.js").Visit} visit */
export function openOverview(visit) {
  const banner = toleranceBanner();
  const list = html("ul", { id: "witness-list", class: "brief" });
  const plot = html("div", {});
  const problem = note();
  const shares = html("div", { class: "cards" });
  watchStatus(visit, problem, (status) => {
    update(shares, [sharesCard(status)]);
    showTolerance(banner, status);
    update(list, judgeAll(status.witnesses).map((view) => html(
      "li", { class: view.tone, "data-state": view.state },
      link({ page: "witnesses" }, `Witness ${view.index}`), " ", html("small", {}, view.label))));
    const latency = status.samples.at(-1)?.latency ?? null;
    update(plot, [
      plotOf(status.samples, "rate"),
      note(latency !== null && `The mean time to certify is ${number(latency, 1)} ms. `,
        link({ page: "witnesses" }, "All plots")),
    ]);
  });
  return [
    findingsCard(visit),
    half(card("witnesses", "Witnesses", "their own reports", banner, list, problem)),
    half(card("plots", "Load", WITNESSES_CLAIM, plot)),
    shares,
    topicList(visit),
  ];
}

/** @param {import("./visit.js").Visit} visit */
function findingsCard(visit) {
  const list = html("div", { id: "finding-list" });
  const status = note("Checking …");
  visit.poll(async () => {
    /** @type {{findings: {kind: string, problem: string, advice: string}[]}} */
    const { findings } = await visit.call("findings");
    update(list, findings.length === 0 ? [html("p", { class: "banner good" }, "Nothing is wrong.")] : findings.map(
      (finding) => html(
        "div", { "data-kind": finding.kind },
        html("p", { class: `banner ${finding.kind === "no-quorum" ? "bad" : "warn"}` }, finding.problem),
        note(...finding.advice.split("`").map((part, index) => index % 2 === 1 ? html("code", {}, part) : part)))));
  }, status, 5000, 10);
  return card("findings", "Findings", "as bft doctor", list, status);
}

/** @param {import("./status.js").Status} status */
function sharesCard({ shares }) {
  const shown = shares.filter((share, rank) => share.isHalfUsed || (rank < SHARES_SHOWN && share.usedBytes > 0));
  return shown.length > 0 && card(
    "shares", "Shares of retainBytes", WITNESSES_CLAIM,
    table(["Share", "Used:number", "Size:number", "Full:number"],
      shown.map((share) => [share.title, size(share.usedBytes), size(share.limitBytes), share.percent])));
}
