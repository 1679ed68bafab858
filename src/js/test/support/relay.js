// Mock relays, and the ways in which they misbehave.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { chain, message, Stream, u32, Writer } from './signer.js';

export async function serve(t, handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/** Sends what `script` writes, and then keeps the connection open. */
export function relay(t, script) {
  return serve(t, async (request, response) => {
    const query = new URL(request.url, 'http://127.0.0.1').searchParams;
    const cursor = Buffer.from(query.get('cursor') ?? (await request.toArray()).join(''), 'base64url');
    const next = stream => cursor.includes(stream.id) ? cursor.readUInt32LE(cursor.indexOf(stream.id) + 32) : 0;
    const unread = stream => stream.batches.slice(next(stream));
    const writer = new Writer();
    const every = async (ms, step) => {
      while (!response.destroyed) {
        step();
        response.write(writer.take());
        await sleep(ms);
      }
    };
    response.writeHead(200, { 'Access-Control-Allow-Origin': '*', 'Content-Type': 'application/octet-stream' });
    await script(writer, { unread, every, request, response });
    if (!response.writableEnded) response.write(writer.take());
  });
}

export const first = new Stream().add('a', 'b', 'c');
export const linked = new Stream({ counter: 20, link: first.batches[2] }).add('d');
export const other = new Stream({ publisher: 'bob', counter: 30 }).add('e');
export const streams = [first, linked, other];
export const entries = streams.map(stream => stream.entry());
const [a, b, c] = first.batches;

export function honest(writer, { unread, every }) {
  writer.record(5, chain(1)).round({ entries, epoch: 1 }, false).batches(streams.flatMap(unread));
  return every(100, () => writer.round({ entries, epoch: 1 }));
}

/** For each fault, the code that a subscriber must report, and the relay's script. */
export const faults = {
  'alters a message': ['altered', w => w.named([a, { ...b, chunks: [b.chunks[0], message('x')] }])],
  'drops a batch': ['gap', w => w.named([a, c])],
  'drops the last batch': ['incomplete', w => w.named([a, b]).round({ entries: [first.entry()] })],
  'reorders batches': ['gap', w => w.named([b, a, c])],
  'reorders linked streams': ['gap', w => w.named([a, ...linked.batches, b, c])],
  'repeats a batch': ['order', w => w.named([a, b, b])],
  'hides a stream': ['incomplete', w => w.named([a, b, c, ...linked.batches]).round({ entries })],
  'hides a stream with one witness': ['incomplete', w => w.round([{}, { entries }, { entries }])],
  'hides a stream in the list': ['altered', w =>
    w.round({ entries }, false).record(7, other.entry({ end: 0 }).bytes).round({ entries })],
  "skips on one witness's word": ['gap', w =>
    w.round([{ entries: [first.entry({ floor: 2 })] }, { entries }, { entries }], false).batches([c])],
  'replays old heads': ['stale', (w, { every }) => every(100, () => w.round({ time: Date.now() - 3_600_000 }))],
  'purges with retired keys': ['stale', w => w.record(5, chain(1)).round({ purge: 99 })],
  'invents a chain': ['altered', w => w.record(5, chain(1)).record(5, chain(1, { family: 'relay', voters: [] }))],
  'stops': ['stalled', w => w.round({ entries }, false).batches([a])],
  'sends only proofs': ['stalled', (w, { every }) => every(50, () => w.proof([a]))],
  'never completes a round': ['stalled', (w, { every }) => every(100, () => w.round({ entries }, false))],
  'trickles bytes': ['stalled', (w, { every, response }) => {
    response.write(Buffer.concat([w.proof([a]).take(), Buffer.of(2), u32(1_000_000)]));
    return every(50, () => response.write('x'));
  }],
  'announces a huge record': ['too-large', (w, { response }) =>
    response.write(Buffer.concat([w.take(), Buffer.of(2), u32(-1)]))],
  'sends another topic': ['unexpected', (w, { response }) => response.end(new Writer('other').take())],
  'closes the connection': ['relay', (w, { response }) => response.end(w.named([a]).take())],
};
