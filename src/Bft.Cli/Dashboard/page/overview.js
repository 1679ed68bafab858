// The first page: the cluster's health, its load, its shares of the disk and its topics.
import { link } from "./address.js";
import { ago, html, number, size, update } from "./dom.js";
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
  const stalls = html("div", { id: "stalls", class: "cards" });
  const shares = html("div", { class: "cards" });
  watchStatus(visit, problem, (status) => {
    update(stalls, status.stalledOrders.map((order) => html(
      "p", { class: "banner bad" }, "The order of ", link({ topic: order.topic }, order.shown),
      ` stalled ${ago(order.seconds)}, so its readers wait.`)));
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
    stalls,
    half(card("witnesses", "Witnesses", "their own reports", banner, list, problem)),
    half(card("plots", "Load", WITNESSES_CLAIM, plot)),
    shares,
    topicList(visit),
  ];
}

/** @param {import("./status.js").Status} status */
function sharesCard({ shares }) {
  const shown = shares.filter((share, rank) => share.warning || (rank < SHARES_SHOWN && share.usedBytes > 0));
  return shown.length > 0 && card(
    "shares", "Shares of retainBytes", WITNESSES_CLAIM,
    ...shown.map((share) => share.warning && html("p", { class: "banner warn" }, share.warning)),
    table(["Share", "Used:number", "Size:number", "Full:number"],
      shown.map((share) => [share.title, size(share.usedBytes), size(share.limitBytes), share.percent])));
}
