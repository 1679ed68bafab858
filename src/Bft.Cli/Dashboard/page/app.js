// Starts the dashboard, and keeps its parts up to date while the page is visible.
import { refreshDirectory } from "./directory.js";
import { byId, call } from "./dom.js";
import { refreshGroups } from "./groups.js";
import { showMessages } from "./messages.js";
import { showPlots } from "./plots.js";
import { faultyClients, faultyWitnesses, refreshEvidence } from "./proofs.js";
import { refreshQueues } from "./queues.js";
import { refreshTopics } from "./topics.js";
import { showWitnesses } from "./witnesses.js";

async function refreshStatus() {
  try {
    const status = await call("status");
    byId("offline").hidden = true;
    byId("cluster-name").textContent = status.name;
    byId("cluster-about").textContent =
      `cluster ${status.id.slice(0, 12)} · epoch ${status.epoch} · reading as ${status.identity}`;
    showWitnesses(status.witnesses, status.quorum, faultyWitnesses, faultyClients);
    showPlots(status.samples);
  } catch {
    byId("offline").hidden = false;
  }
}

/**
 * A slow refresh is followed by a long pause, so that the page does not load a large cluster.
 * @param {() => Promise<void>} refresh
 * @param {number} pauseMs
 * @param {number} pausePerMs
 */
async function repeat(refresh, pauseMs, pausePerMs) {
  for (let isFirst = true; ; isFirst = false) {
    const begun = performance.now();
    if (isFirst || !document.hidden) {
      await refresh();
    }
    await new Promise((resume) => setTimeout(resume, pauseMs + pausePerMs * (performance.now() - begun)));
  }
}

window.addEventListener("hashchange", () => {
  void showMessages().then(() => byId("messages").scrollIntoView({ block: "nearest" }));
  void refreshTopics();
});
void showMessages();
void repeat(refreshStatus, 700, 0);
void repeat(refreshTopics, 2000, 2);
void repeat(refreshGroups, 2000, 2);
void repeat(refreshQueues, 2000, 2);
void repeat(refreshDirectory, 2000, 2);
void repeat(refreshEvidence, 5000, 2);
