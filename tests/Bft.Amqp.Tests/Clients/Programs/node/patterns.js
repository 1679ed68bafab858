// Runs the usual messaging patterns with amqplib against the broker at the given address.
// Each pattern that passes prints its name and the values of the header bft-publisher in its deliveries.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { EventEmitter, on } from "node:events";
import amqp from "amqplib";

const address = process.argv[2];
const timeoutMs = 60_000;
const persistent = { persistent: true };
const publishers = new Set();

const newName = () => `amqplib-${randomUUID()}`;

/** Gives `use` a channel on a new connection, and closes both afterwards. */
async function withChannel(use, create = connection => connection.createChannel()) {
  const connection = await amqp.connect(address, { noDelay: true });
  const channel = await create(connection);
  await use(channel);
  // The library can send the connection's close before a channel's last frames, unless the channel closes first.
  await channel.close();
  await connection.close();
}

/** Starts a consumer, and returns a function that takes its next delivery. */
async function consume(channel, queue, noAck = true) {
  const events = new EventEmitter();
  const deliveries = on(events, "delivery");
  await channel.consume(queue, message => events.emit("delivery", message), { noAck });
  return async () => {
    const [message] = (await deliveries.next()).value;
    publishers.add(message.properties.headers?.["bft-publisher"] ?? "none");
    return { ...message, body: message.content.toString() };
  };
}

async function expectBodies(take, bodies) {
  for (const body of bodies) {
    assert.equal((await take()).body, body);
  }
}

async function helloWorld() {
  const queue = newName();
  await withChannel(async producer => {
    await producer.assertQueue(queue, { durable: false });
    producer.sendToQueue(queue, Buffer.from("hello"));
  });
  await withChannel(async consumer => {
    await consumer.assertQueue(queue, { durable: false });
    const { fields, body } = await (await consume(consumer, queue))();
    assert.deepEqual([fields.exchange, fields.routingKey, fields.redelivered, body], ["", queue, false, "hello"]);
    await consumer.deleteQueue(queue);
  });
}

async function startWorker(channel, queue) {
  await channel.prefetch(1);
  return consume(channel, queue, false);
}

async function workQueue(queueArguments) {
  const queue = newName();
  await withChannel(async producer => {
    await producer.assertQueue(queue, { durable: true, arguments: queueArguments });
    for (const job of "abcd") {
      producer.sendToQueue(queue, Buffer.from(job), persistent);
    }
  });

  // The signal destroys the socket without a goodbye, as the death of a process would.
  const death = new AbortController();
  const doomed = await amqp.connect(address, { signal: death.signal });
  doomed.on("error", () => assert.ok(death.signal.aborted));
  await expectBodies(await startWorker(await doomed.createChannel(), queue), ["a"]);
  await withChannel(async worker => {
    const take = await startWorker(worker, queue);
    const work = async () => {
      const job = await take();
      worker.ack(job);
      return [job.body, job.fields.redelivered, job.properties.deliveryMode];
    };
    // The prefetch count keeps the other jobs from the busy worker.
    for (const job of "bcd") {
      assert.deepEqual(await work(), [job, false, 2]);
    }
    death.abort();
    assert.deepEqual(await work(), ["a", true, 2]);
  });
  await withChannel(async channel => {
    assert.equal(await channel.get(queue), false);
    await channel.deleteQueue(queue);
  });
}

/** Publishes each key as its own body. A subscriber has binding keys and the bodies that it must get. */
const route = (type, keys, subscribers) => withChannel(producer => withChannel(async consumer => {
  const exchange = newName();
  await consumer.assertExchange(exchange, type, { durable: false });
  const checks = [];
  for (const { bindings, bodies } of subscribers) {
    const { queue } = await consumer.assertQueue("", { exclusive: true });
    // Everyone gets the last message, so a wrong delivery shows without a wait.
    for (const binding of [...bindings, "end"]) {
      await consumer.bindQueue(queue, exchange, binding);
    }
    checks.push(expectBodies(await consume(consumer, queue), [...bodies, "end"]));
  }
  for (const key of [...keys, "end"]) {
    producer.publish(exchange, key, Buffer.from(key));
  }
  await Promise.all(checks);
  await producer.deleteExchange(exchange);
}));

const rpc = replyQueue => withChannel(server => withChannel(async client => {
  const { queue } = await server.assertQueue(newName(), { durable: false, autoDelete: true });
  const takeRequest = await consume(server, queue, false);
  const replyTo = replyQueue ?? (await client.assertQueue("", { exclusive: true })).queue;
  const takeReply = await consume(client, replyTo);
  for (const word of ["one", "two"]) {
    client.sendToQueue(queue, Buffer.from(word), { replyTo, correlationId: word });
  }
  // The server answers the later request first, so only the correlation id can match them.
  for (const request of [await takeRequest(), await takeRequest()].reverse()) {
    const { correlationId } = request.properties;
    server.sendToQueue(request.properties.replyTo, Buffer.from(request.body.toUpperCase()), { correlationId });
    server.ack(request);
  }
  const replies = [await takeReply(), await takeReply()].map(reply => [reply.properties.correlationId, reply.body]);
  assert.deepEqual(replies, [["two", "TWO"], ["one", "ONE"]]);
}));

const confirmed = (count, publish) => withChannel(async consumer => {
  const { queue } = await consumer.assertQueue(newName(), { durable: true });
  const bodies = Array.from({ length: count }, (_, number) => `${number}`);
  await withChannel(async producer => {
    await publish(producer, queue, bodies.map(body => Buffer.from(body)));
    assert.equal((await consumer.checkQueue(queue)).messageCount, count);
  }, connection => connection.createConfirmChannel());
  await expectBodies(await consume(consumer, queue), bodies);
  await consumer.deleteQueue(queue);
});

const inBatchesOf = size => async (channel, queue, bodies) => {
  while (bodies.length > 0) {
    bodies.splice(0, size).forEach(body => channel.sendToQueue(queue, body, persistent));
    await channel.waitForConfirms();
  }
};

const withCallbacks = (channel, queue, bodies) => Promise.all(bodies.map(body => new Promise((resolve, reject) => {
  channel.sendToQueue(queue, body, persistent, error => (error ? reject(error) : resolve()));
})));

const patterns = {
  hello_world: helloWorld,
  work_queue: () => workQueue({}),
  quorum_work_queue: () => workQueue({ "x-queue-type": "quorum" }),
  publish_subscribe: () => route("fanout", ["a", "b"], [
    { bindings: [""], bodies: ["a", "b"] },
    { bindings: ["ignored"], bodies: ["a", "b"] },
  ]),
  routing: () => route("direct", ["paid", "lost", "sent"], [
    { bindings: ["paid"], bodies: ["paid"] },
    { bindings: ["paid", "sent"], bodies: ["paid", "sent"] },
  ]),
  topics: () => route("topic", ["eu", "eu.paid", "us.paid", "us.sent", "eu.paid.late"], [
    { bindings: ["*.paid"], bodies: ["eu.paid", "us.paid"] },
    { bindings: ["eu.#", "#.late"], bodies: ["eu", "eu.paid", "eu.paid.late"] },
  ]),
  rpc: () => rpc(),
  direct_reply_to: () => rpc("amq.rabbitmq.reply-to"),
  single_confirms: () => confirmed(10, inBatchesOf(1)),
  batch_confirms: () => confirmed(100, inBatchesOf(25)),
  asynchronous_confirms: () => confirmed(500, withCallbacks),
};

for (const [name, run] of Object.entries(patterns)) {
  const timeout = setTimeout(() => assert.fail(`The pattern ${name} did not end in time.`), timeoutMs);
  publishers.clear();
  await run();
  clearTimeout(timeout);
  console.log(`${name}: ${[...publishers].sort().join(", ")}`);
}
