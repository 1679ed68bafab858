// A subscription reads from one relay at a time. Whatever that relay does wrong, the subscription reports it and asks
// the next one from the same cursor. It ends only on a fork, because no other relay can repair that (R1).
import { type Expectations, type PublisherFilter, publisherFilter } from './batch.js';
import type { Cluster } from './cluster.js';
import { Cursor } from './cursor.js';
import { BftError, check } from './errors.js';
import { Feed, type FeedEvent } from './feed.js';
import { baseUrl, type HttpOptions, positive, request, topicPath } from './http.js';
import { Input } from './input.js';
import { orderCheck } from './order.js';
import { FeedOrder, type OrderOptions } from './positions.js';
import { RecordReader } from './records.js';
import { Watchdog } from './watchdog.js';
import { count } from './words.js';

const streamsInUrlMax = 64;

export interface SubscribeOptions extends Expectations, OrderOptions, HttpOptions {
  /** The addresses of gateways, which are tried in turn. */
  relays: readonly string[];
  /** What `Subscription.cursor()` returned. The default is the topic's beginning. */
  cursor?: string | null;
  /** How long a relay may make no progress. The default is 15 s. */
  timeoutMs?: number;
  /** How old heads may be by this machine's clock. The default is 60 s. */
  headAgeMaxMs?: number;
  /** The slowest rate at which a backlog counts as progress. The default is 16 KiB a second. */
  bytesPerSecondMin?: number;
}

export type SubscriptionEvent =
  | FeedEvent
  | { kind: 'behind'; relay: string; asOf: Date | undefined }
  | { kind: 'problem'; relay: string; error: BftError };

/** Follows a topic until the loop over the result ends, or until the signal aborts. */
export function subscribe(cluster: Cluster, topic: string, options: SubscribeOptions): Subscription {
  return new Subscription(cluster, topic, options);
}

export class Subscription implements AsyncIterable<SubscriptionEvent> {
  private readonly relays: string[];
  private readonly path: string;
  private readonly isExpected: PublisherFilter;
  private readonly timeoutMs: number;
  private readonly headAgeMaxMs: number;
  private readonly bytesPerSecondMin: number;
  private position: Cursor;
  private unloaded: string | undefined;
  private completeAt = 0;
  private failures = 0;
  private running = false;

  constructor(private readonly cluster: Cluster, readonly topic: string, private readonly options: SubscribeOptions) {
    this.relays = Array.from(options.relays ?? [], baseUrl);
    check(this.relays.length > 0, 'settings', 'relays must list at least one address.');
    this.path = topicPath(topic);
    this.isExpected = publisherFilter(options);
    orderCheck(options.order);
    check(!(options.ignoreOrder && options.order !== undefined), 'settings', 'Give only one of order and ignoreOrder.');
    this.timeoutMs = positive(options.timeoutMs, 15_000, 'timeoutMs');
    this.headAgeMaxMs = positive(options.headAgeMaxMs, 60_000, 'headAgeMaxMs');
    this.bytesPerSecondMin = positive(options.bytesPerSecondMin, 16_384, 'bytesPerSecondMin');
    this.position = new Cursor(cluster, topic);
    this.unloaded = options.cursor ?? undefined;
  }

  /** The time of the last event `complete`. Nothing is known about what was published later. */
  get asOf(): Date | undefined {
    return this.completeAt === 0 ? undefined : new Date(this.completeAt);
  }

  /** A text from which a later subscription continues after the last event. */
  cursor(): string {
    return this.unloaded ?? this.position.save();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<SubscriptionEvent, void> {
    check(!this.running, 'settings', 'Only one loop at a time can read a subscription.');
    this.running = true;
    try {
      if (this.unloaded !== undefined) this.position = await Cursor.load(this.cluster, this.topic, this.unloaded);
      this.unloaded = undefined;
      for (let turn = 0; !this.options.signal?.aborted; turn++) {
        yield* this.tryRelay(this.relays[turn % this.relays.length]!);
      }
    } finally {
      this.running = false;
    }
  }

  private async *tryRelay(relay: string): AsyncGenerator<SubscriptionEvent, void> {
    const { signal } = this.options;
    try {
      yield* this.follow(relay);
    } catch (error) {
      if (signal?.aborted) return;
      if (!(error instanceof BftError) || error.code === 'fork') throw error;
      yield { kind: 'problem', relay, error };
      // The random part keeps a gateway's readers from all returning at once after its restart.
      const pauseMs = Math.min(100 * 2 ** Math.floor(this.failures / this.relays.length), 5000);
      this.failures++;
      await sleep(pauseMs * (0.5 + Math.random()), signal);
    }
  }

  private connect(relay: string, signal: AbortSignal): Input {
    const { headers, ignoreOrder } = this.options;
    const cursor = this.position.forRelay();
    const isLong = this.position.streams.size > streamsInUrlMax;
    const fields = [];
    if (cursor !== '' && !isLong) fields.push(`cursor=${cursor}`);
    if (ignoreOrder) fields.push('no-order');
    const query = fields.length === 0 ? '' : `?${fields.join('&')}`;
    if (isLong) {
      const url = `${relay}/proofs/${this.path}${query}`;
      return new Input(request(url, { method: 'POST', body: cursor, headers, signal }));
    }
    return new Input(request(`${relay}/topics/${this.path}/proofs${query}`, { headers, signal }));
  }

  private async *follow(relay: string): AsyncGenerator<SubscriptionEvent, void> {
    const connection = new AbortController();
    const disconnect = () => connection.abort();
    const input = this.connect(relay, connection.signal);
    const watchdog = new Watchdog(this.timeoutMs, this.bytesPerSecondMin, disconnect);
    const order = new FeedOrder(this.cluster, this.position, this.options);
    const feed = new Feed(this.position, this.isExpected, order);
    let sawOldHeads = false;
    let behindSince = performance.now();
    this.options.signal?.addEventListener('abort', disconnect);
    try {
      const records = await RecordReader.open(this.cluster, this.position.chain, input);
      check(records.topic === this.topic, 'unexpected', 'The relay sent another topic.');
      for (;;) {
        const record = await records.next(bytes => watchdog.batchArriving(bytes));
        if (record.kind === 'order') await order.verify(record.reader);
        connection.signal.throwIfAborted();
        const position = this.position.order?.resumeAt ?? 0n;
        this.position.chain = records.chain;
        if (record.kind === 'round' && record.round.complete) sawOldHeads = true;
        for (const event of feed.add(record)) {
          if (event.kind === 'batch' || event.kind === 'unexpected') watchdog.batchDelivered();
          if (event.kind === 'complete') {
            // Old heads are no fault by themselves, because they may have waited for a slow application.
            const time = event.asOf.getTime();
            if (time <= this.completeAt || Date.now() - time > this.headAgeMaxMs) continue;
            this.completeAt = time;
            this.failures = 0;
            sawOldHeads = false;
            behindSince = performance.now();
            watchdog.refill();
          }
          yield* watchdog.pausedFor(event);
        }
        if (feed.isOutdated) return;
        // A reader that has read without the order must pass the cuts of those batches.
        if (record.kind === 'order' && (this.position.order?.resumeAt ?? 0n) > position) watchdog.cutPassed();
        watchdog.recordEnded();
        // In a busy topic, a relay could pose as catching up for ever, and hide a stream meanwhile.
        if (record.kind === 'batch' && performance.now() - behindSince > this.headAgeMaxMs) {
          yield* watchdog.pausedFor({ kind: 'behind', relay, asOf: this.asOf } as const);
          if (this.relays.length > 1) return;
          behindSince = performance.now();
        }
      }
    } catch (error) {
      const code = error instanceof BftError ? error.code : undefined;
      if (code === 'fork') throw error;
      const hasEnded = watchdog.expired || code === 'truncated' || code === 'relay';
      check(!(hasEnded && feed.lost), 'lost', `The witnesses' heads lack ${feed.lost}, and no restore explains that. `
        + 'The cluster has lost data, or the relay sends old heads.');
      check(!(hasEnded && feed.unconfirmed), 'unconfirmed', `A retired committee certified ${feed.unconfirmed}, `
        + 'and the present one has not confirmed it. Stolen keys may have forged that stream, or a witness lags.');
      if (watchdog.expired) this.checkStall(order);
      check(!(watchdog.expired && sawOldHeads), 'stale', 'The relay sends old heads, or the clock here is wrong.');
      check(!watchdog.expired, 'stalled', 'The relay has stopped, or is too slow.');
      check(code !== 'truncated', 'relay', 'The relay ended the feed.');
      throw error;
    } finally {
      this.options.signal?.removeEventListener('abort', disconnect);
      watchdog.stop();
      disconnect();
      await input.close();
    }
  }

  /** A relay whose fresh heads have kept coming is alive, so what is missing are the positions. */
  private checkStall({ stall }: FeedOrder): void {
    if (!stall || Date.now() - stall.until > this.headAgeMaxMs) return;
    if (stall.until - stall.since < this.timeoutMs / 2) return;
    throw new BftError('order-stalled', `The witnesses store ${count(stall.batches, 'batch', 'batches')} for which no `
      + 'position comes. The order is stalled, or the relay withholds it. `bft order status` tells which.');
  }
}

function sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise(resolve => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : ms);
    signal?.addEventListener('abort', wake);
  });
}
