// The picture of the witnesses, and how many more may fail.
import { byId, counted, html, size, svg, update } from "./dom.js";

/**
 * @typedef {object} Witness
 * @property {number} index
 * @property {string} address
 * @property {string | null} operator
 * @property {string} state
 * @property {string | null} text
 * @property {number | null} behind
 * @property {number | null} journalBytes
 * @property {number[]} peers
 */

// A busy witness is always a few batches behind for a moment, so only a second report in a row counts.
/** @type {Set<number>} */
let wereBehind = new Set();

/**
 * @param {Witness[]} witnesses
 * @param {number} quorum
 * @param {Set<number>} faulty The witnesses that evidence proves faulty.
 * @param {Set<string>} clients The same for clients.
 */
export function showWitnesses(witnesses, quorum, faulty, clients) {
  const views = witnesses.map((witness) => ({ ...witness, ...judge(witness, faulty) }));
  wereBehind = new Set(witnesses.filter((witness) => witness.behind).map((witness) => witness.index));
  showTolerance(witnesses, quorum, faulty, clients);
  showRing(views);
  update(byId("witness-list"), views.map((view) => html(
    "li", { "data-state": view.state },
    html("b", {}, `Witness ${view.index} `),
    html("span", { class: `tag ${view.tone}` }, view.label),
    view.operator && html("small", {}, `Run by ${view.operator}`),
    html("small", {}, view.address, view.journalBytes !== null && ` · ${size(view.journalBytes)} on disk`),
    view.text && html("small", {}, view.text))));
}

/**
 * @param {Witness} witness
 * @param {Set<number>} faulty
 */
function judge(witness, faulty) {
  if (faulty.has(witness.index)) {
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
 * @param {Witness[]} witnesses
 * @param {number} quorum
 * @param {Set<number>} faulty
 * @param {Set<string>} clients
 */
function showTolerance(witnesses, quorum, faulty, clients) {
  const serving = witnesses.filter((witness) => witness.state === "serving" && !faulty.has(witness.index)).length;
  const spare = serving - quorum;
  const banner = byId("tolerance");
  const proven = [
    ...witnesses.filter((witness) => faulty.has(witness.index)).map((witness) => `witness ${witness.index}`),
    ...[...clients].map((name) => `publisher ${name}`)];
  const text = (proven.length > 0 ? `Proven faulty: ${proven.join(", ")}. ` : "") + `${serving} of ${witnesses.length} are serving. ` + (
    spare > 0 ? `${spare} more may fail.`
      : spare === 0 ? "No more may fail."
        : `There is no quorum: ${quorum} are needed.`);
  banner.className = `banner ${proven.length > 0 ? "bad" : spare > 0 ? "good" : spare === 0 ? "warn" : "bad"}`;
  if (banner.textContent !== text) {
    banner.textContent = text;
  }
}

/** @param {(Witness & {tone: string, label: string})[]} views */
function showRing(views) {
  const radius = Math.min(24, 240 / views.length);
  const places = views.map((view, place) => {
    const angle = 2 * Math.PI * (place - 0.5) / views.length;
    return { view, x: 110 + 82 * Math.sin(angle), y: 110 - 82 * Math.cos(angle) };
  });
  const lines = places.flatMap((from, index) => places.slice(index + 1).map((to) => {
    const isLinked = from.view.peers.includes(to.view.index) && to.view.peers.includes(from.view.index);
    return svg("line", { x1: from.x, y1: from.y, x2: to.x, y2: to.y, class: isLinked ? "" : "cut" });
  }));
  update(byId("ring"), [...lines, ...places.map(({ view, x, y }) => svg(
    "g", { class: view.tone },
    svg("title", {}, `Witness ${view.index}: ${view.label}`),
    svg("circle", { cx: x, cy: y, r: radius }),
    svg("text", { x, y, "font-size": radius * 0.8 }, String(view.index))))]);
}
