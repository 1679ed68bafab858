import { directoryTopic } from '../lib/cluster.js';
import { reasonOf } from '../lib/errors.js';
import { BftError, Cluster, isExport, type Names, readNames } from '../lib/index.js';
import { normalKey } from '../lib/settings.js';
import { count } from '../lib/words.js';
import { Findings } from './findings.js';
import { visible } from './words.js';

const roles = ['cluster', 'proof', 'directory', 'committee'] as const;
const titles = { whole: 'Whole', partial: 'Partial', valid: 'Valid', invalid: 'Invalid. Do not rely on this file.' };
type Role = typeof roles[number];

const byId = (id: string) => document.getElementById(id)!;
const picker = byId('files') as HTMLInputElement;
const expectedTopic = byId('topic') as HTMLInputElement;
const expectedOrder = byId('order') as HTMLInputElement;
const chosen = new Map<Role, File>();
let running = new AbortController();

/** All text reaches the page through here, so none becomes markup. */
function add(parent: HTMLElement, tag: string, text = ''): HTMLElement {
  const child = document.createElement(tag);
  child.textContent = visible(text);
  return parent.appendChild(child);
}

function showVerdict(state: string, title: string, text = ''): void {
  const verdict = byId('verdict');
  verdict.className = state;
  verdict.replaceChildren();
  byId('details').replaceChildren();
  add(verdict, 'h2', title);
  add(verdict, 'p', text);
}

function showFindings({ verdict, proven, unproven, trust, shown, messages }: Findings, cluster: Cluster): void {
  if (verdict.error?.code === 'wrong-cluster') {
    showVerdict('failed', 'Nothing was verified', 'The file and cluster.yaml are of different clusters, so one of them '
      + `is the wrong one. This cluster.yaml has the id ${cluster.id}.`);
    return;
  }
  showVerdict(verdict.kind, titles[verdict.kind], verdict.error?.message ?? verdict.summary);
  if (verdict.kind === 'invalid') return;
  const details = byId('details');
  const lists = { 'What is proven': proven, 'What is not proven': unproven, 'What the proof relies on': trust };
  for (const [heading, items] of Object.entries(lists)) {
    if (items.length === 0) continue;
    add(details, 'h2', heading);
    const list = add(details, 'ul');
    for (const item of items) add(list, 'li', item);
  }
  if (messages === 0) return;
  add(details, 'h2', shown.length < messages ? `The first ${shown.length} messages` : 'Messages');
  for (const { label, text, note } of shown) {
    const article = add(details, 'article');
    add(article, 'small', label);
    if (text !== undefined) add(article, 'pre', text);
    if (note !== undefined) add(article, 'p', note);
  }
}

/** Only a file that is named like YAML can be the cluster, so a supposed proof never replaces the trusted keys. */
async function roleOf(file: File): Promise<Role> {
  if (/\.ya?ml(\.txt)?$/i.test(file.name)) return 'cluster';
  const header = new Uint8Array(await file.slice(0, 42 + directoryTopic.length).arrayBuffer());
  const topic = header[41] === directoryTopic.length && new TextDecoder().decode(header.subarray(42));
  if (isExport(header) && topic === directoryTopic) return 'directory';
  const start = await file.slice(0, 4096).text();
  return /^committee/i.test(file.name) && !start.includes('\0') ? 'committee' : 'proof';
}

/** One byte beyond the limit is enough for the parser to refuse the file. */
function readSmall(file: File): Promise<string> {
  return file.slice(0, 1024 * 1024 + 1).text();
}

async function choose(files: File[]): Promise<void> {
  const found = await Promise.all(files.map(roleOf));
  if (new Set(found).size < found.length) {
    throw new Error('Choose one cluster.yaml, one receipt or export, and at most one export of the directory.');
  }
  for (const [i, role] of found.entries()) chosen.set(role, files[i]!);
  for (const role of roles) byId(role).textContent = visible(chosen.get(role)?.name ?? '');
}

async function namesIn(cluster: Cluster, directory: File): Promise<Names> {
  try {
    return await readNames(cluster, directory);
  } catch (cause) {
    throw cause instanceof BftError ? new Error(`The directory cannot be used. ${cause.message}`, { cause }) : cause;
  }
}

async function verify(files: File[]): Promise<void> {
  // A slow verdict on earlier files must not appear beside the names of these.
  running.abort();
  running = new AbortController();
  const { signal } = running;
  showVerdict('busy', 'Verifying…');
  try {
    await choose(files);
    const order = expectedOrder.value.trim() || undefined;
    if (order && !normalKey(order)) throw new Error("An order's id has 64 hex digits. `bft order status` shows it.");
    const [settings, proof, directory, committee] = roles.map(role => chosen.get(role));
    const cluster = settings && await Cluster.parse(await readSmall(settings), committee && await readSmall(committee));
    signal.throwIfAborted();
    if (!cluster || !proof) {
      showVerdict('waiting', cluster ? 'Add a receipt or an export' : 'Add cluster.yaml');
      return;
    }
    const names = directory && await namesIn(cluster, directory);
    const expected = { topic: expectedTopic.value || undefined, order };
    const findings = await Findings.of(cluster, names, proof, expected, messages => {
      signal.throwIfAborted();
      byId('details').textContent = `${count(messages, 'message')} so far`;
    });
    signal.throwIfAborted();
    showFindings(findings, cluster);
  } catch (error) {
    if (!signal.aborted) showVerdict('failed', 'Nothing was verified', reasonOf(error));
  }
}

byId('pick').addEventListener('click', () => picker.click());
byId('clear').addEventListener('click', () => {
  chosen.clear();
  expectedTopic.value = '';
  expectedOrder.value = '';
  void verify([]);
});
expectedTopic.addEventListener('input', () => void verify([]));
expectedOrder.addEventListener('input', () => void verify([]));
picker.addEventListener('change', () => {
  void verify([...picker.files ?? []]);
  picker.value = '';
});
document.addEventListener('dragover', event => event.preventDefault());
document.addEventListener('drop', event => {
  event.preventDefault();
  void verify([...event.dataTransfer?.files ?? []]);
});
