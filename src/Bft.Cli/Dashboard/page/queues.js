// The AMQP queues that the gateways report.
import { byId, call, html, messageOf, number, update } from "./dom.js";

/**
 * @typedef {object} Queue
 * @property {string} gateway
 * @property {string} state
 * @property {string} vhost
 * @property {string} name
 * @property {number} ready
 * @property {number} unacked
 * @property {number} consumers
 */

export async function refreshQueues() {
  try {
    /** @type {{queues: Queue[], remarks: string[], hasMore: boolean}} */
    const { queues, remarks, hasMore } = await call("queues");
    update(byId("amqp-rows"), queues.map(rowOf));
    byId("amqp").hidden = queues.length === 0 && remarks.length === 0;
    byId("amqp-table").hidden = queues.length === 0;
    byId("amqp-note").textContent = remarks.join(" ") + (hasMore ? " There is more, which bft queues lists." : "");
  } catch (error) {
    byId("amqp-note").textContent = `The list is not up to date. ${messageOf(error)}`;
  }
}

/** @param {Queue} queue */
function rowOf(queue) {
  const mark = queue.state !== "running" && html("span", { class: "tag warn" }, queue.state);
  return html("tr", {},
    html("td", {}, queue.gateway, " ", mark),
    html("td", {}, queue.vhost),
    html("td", {}, queue.name),
    html("td", { class: "number" }, number(queue.ready)),
    html("td", { class: "number" }, number(queue.unacked)),
    html("td", { class: "number wide" }, number(queue.consumers)));
}
