"""Runs the usual messaging patterns with pika against the broker at the given address.

Each pattern that passes prints its name and the values of the header bft-publisher in its deliveries.
"""
import multiprocessing
import signal
import sys
import uuid

import pika

BROKER = pika.URLParameters(sys.argv[1])
TIMEOUT_SECONDS = 60
PERSISTENT = pika.BasicProperties(delivery_mode=2)
publishers = set()


def expect(expected, actual):
    if expected != actual:
        raise AssertionError(f"Expected {expected!r}, but got {actual!r}.")


def new_name():
    return f"pika-{uuid.uuid4()}"


def connect():
    return pika.BlockingConnection(BROKER)


class Inbox:
    """A consumer whose deliveries the pattern takes one by one."""

    def __init__(self, channel, queue, auto_ack=True):
        self.channel = channel
        self.waiting = []
        channel.basic_consume(queue, lambda _, *delivery: self.waiting.append(delivery), auto_ack)

    def take(self):
        signal.alarm(TIMEOUT_SECONDS)
        while not self.waiting:
            self.channel.connection.process_data_events(time_limit=1)
        method, properties, body = self.waiting.pop(0)
        publishers.add((properties.headers or {}).get("bft-publisher", "none"))
        return method, properties, body.decode()

    def bodies(self, count):
        return [self.take()[2] for _ in range(count)]


def hello_world():
    queue = new_name()
    with connect() as producer:
        channel = producer.channel()
        channel.queue_declare(queue)
        channel.basic_publish("", queue, "hello")
    with connect() as consumer:
        channel = consumer.channel()
        channel.queue_declare(queue)
        method, _, body = Inbox(channel, queue).take()
        expect(("", queue, False, "hello"), (method.exchange, method.routing_key, method.redelivered, body))
        channel.queue_delete(queue)


def start_worker(connection, queue):
    channel = connection.channel()
    channel.basic_qos(prefetch_count=1)
    return Inbox(channel, queue, auto_ack=False)


def hold_one_job(queue, report):
    inbox = start_worker(connect(), queue)
    report.send(inbox.take()[2])
    signal.pause()


def work_queue(arguments=None):
    queue = new_name()
    with connect() as producer:
        channel = producer.channel()
        channel.queue_declare(queue, durable=True, arguments=arguments)
        for job in "abcd":
            channel.basic_publish("", queue, job, PERSISTENT)

    held, report = multiprocessing.Pipe()
    doomed = multiprocessing.get_context("fork").Process(target=hold_one_job, args=(queue, report), daemon=True)
    doomed.start()
    expect("a", held.recv())
    with connect() as connection:
        inbox = start_worker(connection, queue)

        def work():
            method, properties, body = inbox.take()
            inbox.channel.basic_ack(method.delivery_tag)
            return body, method.redelivered, properties.delivery_mode

        # The prefetch count keeps the other jobs from the busy worker.
        expect([(job, False, 2) for job in "bcd"], [work() for _ in range(3)])
        doomed.kill()
        expect(("a", True, 2), work())
    with connect() as connection:
        channel = connection.channel()
        expect(None, channel.basic_get(queue)[0])
        channel.queue_delete(queue)


def quorum_work_queue():
    work_queue({"x-queue-type": "quorum"})


def route(exchange_type, keys, subscribers):
    """Publishes each key as its own body. A subscriber is its binding keys and the bodies that it must get."""
    exchange = new_name()
    with connect() as producer, connect() as consumer:
        inboxes = []
        for bindings, _ in subscribers:
            channel = consumer.channel()
            channel.exchange_declare(exchange, exchange_type)
            queue = channel.queue_declare("", exclusive=True).method.queue
            # Everyone gets the last message, so a wrong delivery shows without a wait.
            for binding in [*bindings, "end"]:
                channel.queue_bind(queue, exchange, binding)
            inboxes.append(Inbox(channel, queue))
        channel = producer.channel()
        for key in [*keys, "end"]:
            channel.basic_publish(exchange, key, key)
        for inbox, (_, bodies) in zip(inboxes, subscribers):
            expect([*bodies, "end"], inbox.bodies(len(bodies) + 1))
        channel.exchange_delete(exchange)


def publish_subscribe():
    route("fanout", ["a", "b"], [([""], ["a", "b"]), (["ignored"], ["a", "b"])])


def routing():
    route("direct", ["paid", "lost", "sent"], [(["paid"], ["paid"]), (["paid", "sent"], ["paid", "sent"])])


def topics():
    route("topic", ["eu", "eu.paid", "us.paid", "us.sent", "eu.paid.late"], [
        (["*.paid"], ["eu.paid", "us.paid"]),
        (["eu.#", "#.late"], ["eu", "eu.paid", "eu.paid.late"]),
    ])


def rpc(reply_queue=None):
    queue = new_name()
    with connect() as server, connect() as client:
        serving, calling = server.channel(), client.channel()
        serving.queue_declare(queue, auto_delete=True)
        requests = Inbox(serving, queue, auto_ack=False)
        reply_queue = reply_queue or calling.queue_declare("", exclusive=True).method.queue
        replies = Inbox(calling, reply_queue)
        for word in "one", "two":
            calling.basic_publish("", queue, word, pika.BasicProperties(reply_to=reply_queue, correlation_id=word))
        # The server answers the later request first, so only the correlation id can match them.
        for method, request, body in reversed([requests.take(), requests.take()]):
            reply = pika.BasicProperties(correlation_id=request.correlation_id)
            serving.basic_publish("", request.reply_to, body.upper(), reply)
            serving.basic_ack(method.delivery_tag)
        answers = [replies.take(), replies.take()]
        expect([("two", "TWO"), ("one", "ONE")], [(reply.correlation_id, body) for _, reply, body in answers])


def direct_reply_to():
    rpc("amq.rabbitmq.reply-to")


def confirmed(count, publish):
    queue = new_name()
    bodies = [str(number) for number in range(count)]
    with connect() as connection:
        channel = connection.channel()
        channel.queue_declare(queue, durable=True)
        publish(queue, bodies)
        expect(count, channel.queue_declare(queue, passive=True).method.message_count)
        expect(bodies, Inbox(channel, queue).bodies(count))
        channel.queue_delete(queue)


def publish_singly(queue, bodies):
    with connect() as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for body in bodies:
            channel.basic_publish("", queue, body, PERSISTENT, mandatory=True)


def publish_in_batches(queue, bodies, size):
    """Only pika's asynchronous connection can have several messages unconfirmed."""
    unsent = list(enumerate(bodies, start=1))
    unconfirmed = set()

    def proceed(channel):
        if not unsent:
            connection.close()
        for tag, body in unsent[:size]:
            unconfirmed.add(tag)
            channel.basic_publish("", queue, body, PERSISTENT)
        del unsent[:size]

    def on_confirm(channel, method):
        expect(("Basic.Ack", True), (method.NAME, method.delivery_tag in unconfirmed))
        unconfirmed.difference_update(range(1 if method.multiple else method.delivery_tag, method.delivery_tag + 1))
        if not unconfirmed:
            proceed(channel)

    def on_channel(channel):
        channel.confirm_delivery(lambda frame: on_confirm(channel, frame.method), lambda _: proceed(channel))

    connection = pika.SelectConnection(
        BROKER, lambda _: connection.channel(on_open_callback=on_channel),
        on_close_callback=lambda *_: connection.ioloop.stop())
    connection.ioloop.start()
    expect(([], set()), (unsent, unconfirmed))


def single_confirms():
    confirmed(10, publish_singly)


def batch_confirms():
    confirmed(100, lambda queue, bodies: publish_in_batches(queue, bodies, 25))


def asynchronous_confirms():
    confirmed(500, lambda queue, bodies: publish_in_batches(queue, bodies, len(bodies)))


def time_out(*_):
    raise TimeoutError("The broker did not answer in time.")


signal.signal(signal.SIGALRM, time_out)
for pattern in (hello_world, work_queue, quorum_work_queue, publish_subscribe, routing, topics, rpc, direct_reply_to,
                single_confirms, batch_confirms, asynchronous_confirms):
    signal.alarm(TIMEOUT_SECONDS)
    publishers.clear()
    pattern()
    print(f"{pattern.__name__}: {', '.join(sorted(publishers))}", flush=True)
