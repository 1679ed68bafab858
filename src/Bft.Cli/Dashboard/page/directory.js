// The clients, their rights, and the history of the directory.
import { byId, call, html, messageOf, time, update } from "./dom.js";

/** @typedef {{rows: string[][], hasMore: boolean}} Page */

const filter = /** @type {HTMLInputElement} */ (byId("directory-filter"));
let asked = 0;

filter.addEventListener("input", () => void refreshDirectory());

export async function refreshDirectory() {
  const request = ++asked;
  try {
    /** @type {{clients: Page, rights: Page, history: Page}} */
    const { clients, rights, history } = await call("directory", { filter: filter.value });
    if (request === asked) {
      show("client", clients, (row) => cellsOf(row, ["", "mono wide", "number wide", "", "wide"]));
      show("right", rights, (row) => cellsOf(row, ["", "", "", "wide", "wide"]));
      show("history", history, ([at, signer, change, problem]) => [
        html("td", { class: "time wide" }, at && time(at)),
        html("td", {}, signer),
        html("td", {}, change, problem && html("p", { class: "banner warn" }, `Ignored. ${problem}`))]);
      const pages = [clients, rights, history];
      byId("directory-note").textContent =
        pages.some((page) => page.hasMore) ? "Only the first rows are shown. Search for the others."
          : pages.every((page) => page.rows.length === 0) ? "Nothing matches." : "";
    }
  } catch (error) {
    byId("directory-note").textContent = `This is not up to date. ${messageOf(error)}`;
  }
}

/**
 * @param {string} name
 * @param {Page} page
 * @param {(row: string[]) => Element[]} cells
 */
function show(name, page, cells) {
  byId(`${name}-table`).hidden = page.rows.length === 0;
  update(byId(`${name}-rows`), page.rows.map((row) => html("tr", {}, ...cells(row))));
}

/**
 * @param {string[]} row
 * @param {string[]} classes
 */
function cellsOf(row, classes) {
  return row.map((cell, column) => html("td", { class: classes[column] ?? "" }, cell));
}
