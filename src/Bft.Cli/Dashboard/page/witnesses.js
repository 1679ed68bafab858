// The page of the witnesses: their picture, how many more may fail, and the plots of their load.
import { counted, html, setText, size, svg, update } from "./dom.js";
import { card, half, note, tag, WITNESSES_CLAIM } from "./parts.js";
import { plotOf } from "./plots.js";
import { faultyClients, faultyWitnesses, watchStatus } from "./status.js";

/**
 * @typedef {object} Witness
 * @property {number} index
 * @property {string} address
 * @property {string | null} operator
 * @property {string} state
 * @property {string | null} release
 * @property {string | null} text
 * @property {number | null} behind
 * @property {number | null} journalBytes
 * @property {number[]} peers
 */

// A busy witness is always a few batches behind for a moment, so only a second report in a row counts.
/** @type {Set<number>} */
let wereBehind = new Set();

/** @param {import("./visit.js").Visit} visit */
export function openWitnesses(visit) {
  const banner = toleranceBanner();
  const ring = svg("svg", { id: "ring", viewBox: "0 0 220 220", role: "img", "aria-label": "The witnesses and their connections" });
  const list = html("ul", { id: "witness-list", class: "full" });
  const plots = html("div", {});
  const problem = note();
  watchStatus(visit, problem, (status) => {
    const views = judgeAll(status.witnesses);
    showTolerance(banner, status);
    showRing(ring, views);
    update(list, views.map((view) => html(
      "li", { "data-state": view.state },
      html("b", {}, `Witness ${view.index} `),
      tag(view.tone, view.label),
      view.operator && html("small", {}, `Run by ${view.operator}`),
      html("small", {}, view.address, view.release !== null && ` · release ${view.release}`,
        view.journalBytes !== null && ` · ${size(view.journalBytes)} on disk`),
      view.text && html("small", {}, view.text))));
    update(plots, [plotOf(status.samples, "rate"), plotOf(status.samples, "latency"), plotOf(status.samples, "queue")]);
  });
  return [
    half(card("witnesses", "Witnesses", "their own reports", banner, html("div", { class: "split" }, ring, list), problem)),
    half(card("plots", "Load", WITNESSES_CLAIM, plots)),
  ];
}

export function toleranceBanner() {
  return html("p", { id: "tolerance", class: "banner", role: "status" }, "Asking the witnesses …");
}

/** @param {Witness[]} witnesses */
export function judgeAll(witnesses) {
  const views = witnesses.map((witness) => ({ ...witness, ...judge(witness) }));
  wereBehind = new Set(witnesses.filter((witness) => witness.behind).map((witness) => witness.index));
  return views;
}

/** @param {Witness} witness */
function judge(witness) {
  if (faultyWitnesses.has(witness.index)) {
    return { tone: "bad", label: `proven faulty, ${witness.state}` };
  }
  if (witness.state === "down" || witness.state === "refused") {
    return { tone: "bad", label: witness.state === "down" ? "down" : "refuses this key" };
  }
  if (witness.behind && wereBehind.has(witness.index)) {
    return { tone: "warn", label: `${witness.state}, ${counted(witness.behind, "batch", "batches")} behind` };
  }
  return { tone: witness.state === "serving" ? "good" : "warn", label: witness.state };
}

/**
 * @param {Element} banner
 * @param {import("./status.js").Status} status
 */
export function showTolerance(banner, { witnesses, quorum }) {
  const serving = witnesses.filter((witness) => witness.state === "serving" && !faultyWitnesses.has(witness.index)).length;
  const spare = serving - quorum;
  const proven = [
    ...witnesses.filter((witness) => faultyWitnesses.has(witness.index)).map((witness) => `witness ${witness.index}`),
    ...[...faultyClients].map((name) => `publisher ${name}`)];
  const text = (proven.length > 0 ? `Proven faulty: ${proven.join(", ")}. ` : "") + `${serving} of ${witnesses.length} are serving. ` + (
    spare > 0 ? `${spare} more may fail.`
      : spare === 0 ? "No more may fail."
        : `There is no quorum: ${quorum} are needed.`);
  banner.className = `banner ${proven.length > 0 ? "bad" : spare > 0 ? "good" : spare === 0 ? "warn" : "bad"}`;
  setText(banner, text);
}

/**
 * @param {Element} ring
 * @param {(Witness & {tone: string, label: string})[]} views
 */
function showRing(ring, views) {
  const radius = Math.min(24, 240 / views.length);
  const places = views.map((view, place) => {
    const angle = 2 * Math.PI * (place - 0.5) / views.length;
    return { view, x: 110 + 82 * Math.sin(angle), y: 110 - 82 * Math.cos(angle) };
  });
  const lines = places.flatMap((from, index) => places.slice(index + 1).map((to) => {
    const isLinked = from.view.peers.includes(to.view.index) && to.view.peers.includes(from.view.index);
    return svg("line", { x1: from.x, y1: from.y, x2: to.x, y2: to.y, class: isLinked ? "" : "cut" });
  }));
  update(ring, [...lines, ...places.map(({ view, x, y }) => svg(
    "g", { class: view.tone },
    svg("title", {}, `Witness ${view.index}: ${view.label}`),
    svg("circle", { cx: x, cy: y, r: radius }),
    svg("text", { x, y, "font-size": radius * 0.8 }, String(view.index))))]);
}
