// The plots of rate, certification time and queue length.
import { html, number, svg } from "./dom.js";

/** @typedef {{time: number, rate: number | null, latency: number | null, queue: number | null}} Sample */

const WIDTH = 600;
const HEIGHT = 60;
const SHORTEST_MS = 30_000;
const LONGEST_MS = 180_000;

const PLOTS = {
  rate: { title: "Messages stored", unit: "per second", digits: 0 },
  latency: { title: "Mean time to certify", unit: "ms", digits: 1 },
  queue: { title: "Queue length", unit: "waiting", digits: 0 },
};

/**
 * @param {Sample[]} samples
 * @param {keyof typeof PLOTS} field
 */
export function plotOf(samples, field) {
  const { title, unit, digits } = PLOTS[field];
  const now = samples.at(-1)?.time ?? 0;
  const span = Math.min(LONGEST_MS, Math.max(SHORTEST_MS, now - (samples[0]?.time ?? 0)));
  const top = roundUp(Math.max(1, ...samples.map((sample) => sample[field] ?? 0)));

  // A second without a figure interrupts the line.
  /** @type {number[][][]} */
  const runs = [[]];
  for (const sample of samples) {
    const value = sample[field];
    if (value === null) {
      runs.push([]);
    } else {
      runs.at(-1)?.push([WIDTH * (1 - (now - sample.time) / span), HEIGHT - 1 - (HEIGHT - 2) * value / top]);
    }
  }
  const drawn = runs.filter((run) => run.length > 0).map((run) => [[run[0][0] - 2, run[0][1]], ...run]);
  const last = samples.at(-1)?.[field] ?? null;
  return html(
    "figure", { id: field },
    html("figcaption", {}, title, html("b", {}, last === null ? "–" : `${number(last, digits)} ${unit}`)),
    svg(
      "svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("path", { class: "area", d: drawn.map((run) => `M${run[0][0]},${HEIGHT}L${run.join("L")}V${HEIGHT}Z`).join("") }),
      svg("path", { class: "line", d: drawn.map((run) => `M${run.join("L")}`).join("") })),
    html("small", {}, html("span", {}, `last ${number(span / 1000)} s`), html("span", {}, `scale 0 to ${number(top)}`)));
}

/** @param {number} value */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 5].find((step) => step * power >= value) ?? 10);
}
