// Evidence of faults, and the check of a dropped file.
import { counted, html, messageOf, update } from "./dom.js";
import { messageView } from "./message.js";
import { card, half, note, VERIFIED } from "./parts.js";
import { watchEvidence } from "./status.js";

/** @typedef {import("./status.js").Evidence} Evidence */
/** @typedef {import("./visit.js").Visit} Visit */

/**
 * @typedef {object} Verdict
 * @property {keyof typeof TONES} verdict
 * @property {string} text
 * @property {string[]} [details]
 * @property {import("./message.js").Message[] | null} [messages]
 * @property {Evidence | null} evidence
 */

const FILE_BYTES_MAX = 32 * 1024 * 1024;
const TONES = { whole: ["good", "✓"], valid: ["good", "✓"], partial: ["warn", "!"], invalid: ["bad", "✗"] };

/** @type {File | undefined} A file that was dropped on another page, and waits for this one to open. */
let dropped;

/** @type {((file: File | undefined) => void) | null} It is set while this page is open. */
let check = null;

// Every page takes a drop, because the browser would otherwise open the file in place of the dashboard.
document.addEventListener("dragover", (event) => {
  event.preventDefault();
  document.body.classList.add("dragging");
});
document.addEventListener("dragleave", () => document.body.classList.remove("dragging"));
document.addEventListener("drop", (event) => {
  event.preventDefault();
  document.body.classList.remove("dragging");
  const file = event.dataTransfer?.files[0];
  if (check) {
    check(file);
  } else if (file) {
    dropped = file;
    location.hash = "page=proofs";
  }
});

/** @param {Visit} visit */
export function openProofs(visit) {
  const list = html("div", {});
  const status = note("Loading …");
  watchEvidence(visit, status, (evidence, answering) => {
    update(list, evidence.map(evidenceView));
    return `${counted(answering, "witness", "witnesses")} answered, with ${counted(evidence.length, "proven fault", "proven faults")}.`;
  });
  return [half(card("evidence", "Evidence", VERIFIED, list, status)), half(verifyCard(visit))];
}

/** @param {Visit} visit */
function verifyCard(visit) {
  const input = /** @type {HTMLInputElement} */ (html("input", { id: "file", type: "file" }));
  const verdict = html("div", { id: "verdict", role: "status" });
  let asked = 0;
  check = async (file) => {
    if (!file) {
      return;
    }
    const request = ++asked;
    verdict.replaceChildren(note(`Verifying ${file.name} …`));
    const views = await verdictOn(visit, file).catch((error) =>
      [html("p", { class: "banner warn" }, `${file.name} was not checked. ${messageOf(error)}`)]);
    if (request === asked) {
      verdict.replaceChildren(...views);
      verdict.scrollIntoView({ block: "nearest" });
    }
  };
  visit.signal.addEventListener("abort", () => {
    check = null;
  });
  input.addEventListener("change", () => {
    check?.(input.files?.[0]);
    input.value = "";
  });
  check(dropped);
  dropped = undefined;
  return card(
    "verify", "Verify a file", "",
    html("label", { id: "drop" }, input, "Drop a receipt, an export or evidence here, or choose a file."), verdict);
}

/** @param {Evidence} evidence */
function evidenceView(evidence) {
  return html(
    "div", {},
    html("p", { class: "banner bad", title: evidence.offender }, evidence.sentence),
    html(
      "table", { class: "sides" },
      html("thead", {}, html("tr", {}, html("th", {}), html("th", {}, "First statement"), html("th", {}, "Second statement"))),
      html("tbody", {}, ...evidence.rows.map(([name, ...sides]) => html(
        "tr", { class: sides[0] === sides[1] ? "" : "differs" },
        html("th", {}, name),
        ...sides.map((side) => html("td", { class: "mono", title: side }, /^[0-9a-f]{64,}$/.test(side) ? `${side.slice(0, 16)}…` : side)))))));
}

/**
 * @param {Visit} visit
 * @param {File} file
 */
async function verdictOn(visit, file) {
  if (file.size > FILE_BYTES_MAX) {
    throw new Error("The file is larger than 32 MiB. Check it with bft verify.");
  }
  /** @type {Verdict} */
  const verdict = await visit.call("verify", {}, { method: "POST", body: file });
  const [tone, sign] = TONES[verdict.verdict];
  return [
    note(file.name),
    html("p", { class: `banner ${tone}` }, `${sign} ${verdict.text}`),
    ...(verdict.details ?? []).map((detail) => html("p", {}, detail)),
    ...(verdict.messages ?? []).map((message) => messageView(message, false)),
    ...(verdict.evidence ? [evidenceView(verdict.evidence)] : []),
  ];
}
