// The cluster's status and the evidence of faults, which several pages share.
import { byId, html } from "./dom.js";

/**
 * @typedef {object} Status
 * @property {string} name
 * @property {string} id
 * @property {string} identity
 * @property {number} epoch
 * @property {number} quorum
 * @property {import("./witnesses.js").Witness[]} witnesses
 * @property {import("./plots.js").Sample[]} samples
 * @property {{title: string, usedBytes: number, limitBytes: number, percent: string, isHalfUsed: boolean}[]} shares
 */

/**
 * @typedef {{sentence: string, witness: number | null, isKeyRetired: boolean, offender: string, rows: string[][]}} Evidence
 */

/** @typedef {import("./visit.js").Visit} Visit */

/** @type {Set<number>} */
export const faultyWitnesses = new Set();

/** @type {Set<string>} The present clients whose keys are proven faulty. */
export const faultyClients = new Set();

/** @param {Status} status */
export function showCluster(status) {
  byId("cluster-name").textContent = status.name;
  byId("cluster-about").textContent =
    `cluster ${status.id.slice(0, 12)} · epoch ${status.epoch} · reading as ${status.identity}`;
}

/**
 * @param {Visit} visit
 * @param {Element} note
 * @param {(status: Status) => void} show
 */
export function watchStatus(visit, note, show) {
  watchEvidence(visit);
  visit.poll(async () => {
    const status = await visit.call("status");
    showCluster(status);
    show(status);
  }, note, 700, 0);
}

/**
 * @param {Visit} visit
 * @param {Element} note
 * @param {(evidence: Evidence[], answering: number) => string} show
 */
export function watchEvidence(visit, note = html("p", {}), show = () => "") {
  visit.poll(async () => {
    /** @type {{answering: number, evidence: Evidence[], faultyClients: string[]}} */
    const { answering, evidence, faultyClients: names } = await visit.call("evidence");
    if (answering > 0) {
      faultyClients.clear();
    }
    names.forEach((name) => faultyClients.add(name));
    // A proof against a retired key says nothing about the witness's present key.
    evidence.forEach((piece) => piece.witness !== null && piece.isKeyRetired && faultyWitnesses.delete(piece.witness));
    evidence.forEach((piece) => piece.witness !== null && !piece.isKeyRetired && faultyWitnesses.add(piece.witness));
    return show(evidence, answering);
  }, note, 5000);
}
