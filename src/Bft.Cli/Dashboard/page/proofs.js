// Evidence of faults, and the check of a dropped file.
import { byId, call, counted, html, messageOf, update } from "./dom.js";
import { messageView } from "./messages.js";

/**
 * @typedef {{sentence: string, witness: number | null, isKeyRetired: boolean, offender: string, rows: string[][]}} Evidence
 */

const FILE_BYTES_MAX = 32 * 1024 * 1024;

/** @type {Set<number>} */
export const faultyWitnesses = new Set();

/** @type {Set<string>} The present clients whose keys are proven faulty. */
export const faultyClients = new Set();

const input = /** @type {HTMLInputElement} */ (byId("file"));
let asked = 0;

input.addEventListener("change", () => {
  void verify(input.files?.[0]);
  input.value = "";
});

// The whole page takes a drop, because a near miss would otherwise open the file in place of the dashboard.
document.addEventListener("dragover", (event) => {
  event.preventDefault();
  byId("drop").classList.add("over");
});
document.addEventListener("dragleave", () => byId("drop").classList.remove("over"));
document.addEventListener("drop", (event) => {
  event.preventDefault();
  byId("drop").classList.remove("over");
  void verify(event.dataTransfer?.files[0]);
});

export async function refreshEvidence() {
  try {
    /** @type {{answering: number, evidence: Evidence[], faultyClients: string[]}} */
    const { answering, evidence, faultyClients: names } = await call("evidence");
    if (answering > 0) {
      faultyClients.clear();
    }
    names.forEach((name) => faultyClients.add(name));
    // A proof against a retired key says nothing about the witness's present key.
    evidence.forEach((piece) => piece.witness !== null && piece.isKeyRetired && faultyWitnesses.delete(piece.witness));
    evidence.forEach((piece) => piece.witness !== null && !piece.isKeyRetired && faultyWitnesses.add(piece.witness));
    update(byId("evidence-list"), evidence.map(evidenceView));
    byId("evidence-note").textContent =
      `${counted(answering, "witness", "witnesses")} answered, with ${counted(evidence.length, "proven fault", "proven faults")}.`;
  } catch (error) {
    byId("evidence-note").textContent = messageOf(error);
  }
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

/** @param {File | undefined} file */
async function verify(file) {
  if (!file) {
    return;
  }
  const request = ++asked;
  byId("verdict").replaceChildren(html("p", { class: "muted" }, `Verifying ${file.name} …`));
  const views = await verdictOn(file).catch((error) =>
    [html("p", { class: "banner warn" }, `${file.name} was not checked. ${messageOf(error)}`)]);
  if (request === asked) {
    byId("verdict").replaceChildren(...views);
    byId("verdict").scrollIntoView({ block: "nearest" });
  }
}

/** @param {File} file */
async function verdictOn(file) {
  if (file.size > FILE_BYTES_MAX) {
    throw new Error("The file is larger than 32 MiB. Check it with bft verify.");
  }
  /** @type {{isValid: boolean, text: string, messages: import("./messages.js").Message[] | null, evidence: Evidence | null}} */
  const verdict = await call("verify", {}, { method: "POST", body: file });
  return [
    html(
      "p", { class: `banner ${verdict.isValid ? "good" : "bad"}` },
      verdict.isValid ? `✓ ${file.name} is valid. ` : `✗ ${file.name} is rejected. `, verdict.text),
    ...(verdict.messages ?? []).map((message) => messageView(message, false)),
    ...(verdict.evidence ? [evidenceView(verdict.evidence)] : []),
  ];
}
