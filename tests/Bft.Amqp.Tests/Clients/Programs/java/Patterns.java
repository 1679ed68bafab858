import static java.nio.charset.StandardCharsets.UTF_8;

import com.rabbitmq.client.AMQP.BasicProperties;
import com.rabbitmq.client.Channel;
import com.rabbitmq.client.Connection;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.Delivery;
import com.rabbitmq.client.Envelope;
import com.rabbitmq.client.MessageProperties;
import java.io.IOException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/**
 * Runs the usual messaging patterns with RabbitMQ's Java client against the broker at the given address.
 * Each pattern that passes prints its name and the values of the header bft-publisher in its deliveries.
 */
public final class Patterns {
    private static final int TIMEOUT_MS = 60_000;
    private static final BasicProperties PERSISTENT = MessageProperties.PERSISTENT_BASIC;
    private static final Set<String> publishers = new TreeSet<>();
    private static final ConnectionFactory broker = new ConnectionFactory();

    private interface Pattern {
        void run() throws Exception;
    }

    private interface Publisher {
        void publish(Channel channel, String queue, int count) throws Exception;
    }

    /** The binding keys of a queue and the bodies that it must get, with spaces between them. */
    private record Subscriber(String bindings, String bodies) { }

    /** A consumer whose deliveries the pattern takes one by one. */
    private static final class Inbox {
        private final BlockingQueue<Delivery> waiting = new LinkedBlockingQueue<>();

        Inbox(Channel channel, String queue, boolean autoAck) throws IOException {
            channel.basicConsume(queue, autoAck, (tag, delivery) -> waiting.add(delivery), tag -> { });
        }

        Delivery take() throws InterruptedException {
            Delivery next = Objects.requireNonNull(waiting.poll(TIMEOUT_MS, TimeUnit.MILLISECONDS), "Nothing came.");
            Map<String, Object> headers = Objects.requireNonNullElse(next.getProperties().getHeaders(), Map.of());
            publishers.add(headers.getOrDefault("bft-publisher", "none").toString());
            return next;
        }
    }

    public static void main(String[] arguments) throws Exception {
        // The client's threads would keep the process alive after a failure.
        Thread.currentThread().setUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            System.exit(1);
        });
        broker.setUri(arguments[0]);
        broker.setChannelRpcTimeout(TIMEOUT_MS);
        broker.setAutomaticRecoveryEnabled(false);

        run("hello_world", Patterns::helloWorld);
        run("work_queue", () -> workQueue(Map.of()));
        run("quorum_work_queue", () -> workQueue(Map.of("x-queue-type", "quorum")));
        run("publish_subscribe", () -> route("fanout", "a b",
            new Subscriber("", "a b"), new Subscriber("ignored", "a b")));
        run("routing", () -> route("direct", "paid lost sent",
            new Subscriber("paid", "paid"), new Subscriber("paid sent", "paid sent")));
        run("topics", () -> route("topic", "eu eu.paid us.paid us.sent eu.paid.late",
            new Subscriber("*.paid", "eu.paid us.paid"), new Subscriber("eu.# #.late", "eu eu.paid eu.paid.late")));
        run("rpc", () -> rpc(false));
        run("direct_reply_to", () -> rpc(true));
        run("single_confirms", () -> confirmed(10, inBatchesOf(1)));
        run("batch_confirms", () -> confirmed(100, inBatchesOf(25)));
        run("asynchronous_confirms", () -> confirmed(500, Patterns::publishWithListener));
    }

    private static void run(String name, Pattern pattern) throws Exception {
        publishers.clear();
        pattern.run();
        System.out.println(name + ": " + String.join(", ", publishers));
    }

    private static void helloWorld() throws Exception {
        String queue = newName();
        try (Connection producer = broker.newConnection()) {
            Channel channel = producer.createChannel();
            channel.queueDeclare(queue, false, false, false, null);
            channel.basicPublish("", queue, null, bytes("hello"));
        }
        try (Connection consumer = broker.newConnection()) {
            Channel channel = consumer.createChannel();
            channel.queueDeclare(queue, false, false, false, null);
            Delivery delivery = new Inbox(channel, queue, true).take();
            Envelope envelope = delivery.getEnvelope();
            expect(List.of("", queue, false, "hello"),
                List.of(envelope.getExchange(), envelope.getRoutingKey(), envelope.isRedeliver(), body(delivery)));
            channel.queueDelete(queue);
        }
    }

    private static void workQueue(Map<String, Object> arguments) throws Exception {
        String queue = newName();
        try (Connection producer = broker.newConnection()) {
            Channel channel = producer.createChannel();
            channel.queueDeclare(queue, true, false, false, arguments);
            for (String job : List.of("a", "b", "c", "d")) {
                channel.basicPublish("", queue, PERSISTENT, bytes(job));
            }
        }

        CompletableFuture<Socket> doomedSocket = new CompletableFuture<>();
        ConnectionFactory doomed = broker.clone();
        doomed.setSocketConfigurator(doomedSocket::complete);
        expect("a", body(startWorker(doomed.newConnection().createChannel(), queue).take()));
        try (Connection worker = broker.newConnection()) {
            Channel channel = worker.createChannel();
            Inbox inbox = startWorker(channel, queue);
            // The prefetch count keeps the other jobs from the busy worker.
            for (String job : List.of("b", "c", "d")) {
                expect(List.of(job, false, 2), work(channel, inbox.take()));
            }
            // The socket closes without a goodbye, as it would at the death of a process.
            doomedSocket.get().close();
            expect(List.of("a", true, 2), work(channel, inbox.take()));
        }
        try (Connection connection = broker.newConnection()) {
            Channel channel = connection.createChannel();
            expect(null, channel.basicGet(queue, true));
            channel.queueDelete(queue);
        }
    }

    private static Inbox startWorker(Channel channel, String queue) throws IOException {
        channel.basicQos(1);
        return new Inbox(channel, queue, false);
    }

    private static List<Object> work(Channel channel, Delivery job) throws IOException {
        channel.basicAck(job.getEnvelope().getDeliveryTag(), false);
        return List.of(body(job), job.getEnvelope().isRedeliver(), job.getProperties().getDeliveryMode());
    }

    /** Publishes each key as its own body. */
    private static void route(String type, String keys, Subscriber... subscribers) throws Exception {
        String exchange = newName();
        try (Connection producer = broker.newConnection(); Connection consumer = broker.newConnection()) {
            List<Inbox> inboxes = new ArrayList<>();
            for (Subscriber subscriber : subscribers) {
                Channel channel = consumer.createChannel();
                channel.exchangeDeclare(exchange, type);
                String queue = channel.queueDeclare().getQueue();
                for (String binding : withEnd(subscriber.bindings())) {
                    channel.queueBind(queue, exchange, binding);
                }
                inboxes.add(new Inbox(channel, queue, true));
            }
            Channel channel = producer.createChannel();
            for (String key : withEnd(keys)) {
                channel.basicPublish(exchange, key, null, bytes(key));
            }
            for (int index = 0; index < subscribers.length; index++) {
                for (String expected : withEnd(subscribers[index].bodies())) {
                    expect(expected, body(inboxes.get(index).take()));
                }
            }
            channel.exchangeDelete(exchange);
        }
    }

    /** Everyone gets the last message, so a wrong delivery shows without a wait. */
    private static String[] withEnd(String words) {
        return (words + " end").split(" ");
    }

    private static void rpc(boolean isDirect) throws Exception {
        try (Connection server = broker.newConnection(); Connection client = broker.newConnection()) {
            Channel serving = server.createChannel();
            Channel calling = client.createChannel();
            String queue = serving.queueDeclare(newName(), false, false, true, null).getQueue();
            Inbox requests = new Inbox(serving, queue, false);
            String replyTo = isDirect ? "amq.rabbitmq.reply-to" : calling.queueDeclare().getQueue();
            Inbox replies = new Inbox(calling, replyTo, true);
            for (String word : List.of("one", "two")) {
                BasicProperties request = new BasicProperties.Builder().replyTo(replyTo).correlationId(word).build();
                calling.basicPublish("", queue, request, bytes(word));
            }
            // The server answers the later request first, so only the correlation id can match them.
            Delivery first = requests.take();
            for (Delivery request : List.of(requests.take(), first)) {
                BasicProperties asked = request.getProperties();
                BasicProperties reply = new BasicProperties.Builder().correlationId(asked.getCorrelationId()).build();
                serving.basicPublish("", asked.getReplyTo(), reply, bytes(body(request).toUpperCase(Locale.ROOT)));
                serving.basicAck(request.getEnvelope().getDeliveryTag(), false);
            }
            for (List<String> expected : List.of(List.of("two", "TWO"), List.of("one", "ONE"))) {
                Delivery reply = replies.take();
                expect(expected, List.of(reply.getProperties().getCorrelationId(), body(reply)));
            }
        }
    }

    private static void confirmed(int count, Publisher publisher) throws Exception {
        try (Connection producer = broker.newConnection(); Connection consumer = broker.newConnection()) {
            Channel publishing = producer.createChannel();
            Channel consuming = consumer.createChannel();
            String queue = consuming.queueDeclare(newName(), true, false, false, null).getQueue();
            publishing.confirmSelect();
            publisher.publish(publishing, queue, count);
            expect(count, consuming.queueDeclarePassive(queue).getMessageCount());
            Inbox inbox = new Inbox(consuming, queue, true);
            for (int number = 1; number <= count; number++) {
                expect(Integer.toString(number), body(inbox.take()));
            }
            consuming.queueDelete(queue);
        }
    }

    private static Publisher inBatchesOf(int size) {
        return (channel, queue, count) -> {
            for (int number = 1; number <= count; number++) {
                channel.basicPublish("", queue, PERSISTENT, bytes(Integer.toString(number)));
                if (number % size == 0) {
                    channel.waitForConfirmsOrDie(TIMEOUT_MS);
                }
            }
        };
    }

    private static void publishWithListener(Channel channel, String queue, int count) throws Exception {
        NavigableSet<Long> unconfirmed = new ConcurrentSkipListSet<>();
        for (long tag = 1; tag <= count; tag++) {
            unconfirmed.add(tag);
        }
        CompletableFuture<String> outcome = new CompletableFuture<>();
        channel.addConfirmListener((tag, multiple) -> {
            if (!unconfirmed.contains(tag)) {
                outcome.complete("a second confirm of " + tag);
            }
            unconfirmed.subSet(multiple ? 1 : tag, true, tag, true).clear();
            if (unconfirmed.isEmpty()) {
                outcome.complete("all confirmed");
            }
        }, (tag, multiple) -> outcome.complete("a nack of " + tag));
        for (int number = 1; number <= count; number++) {
            channel.basicPublish("", queue, PERSISTENT, bytes(Integer.toString(number)));
        }
        expect("all confirmed", outcome.get(TIMEOUT_MS, TimeUnit.MILLISECONDS));
    }

    private static void expect(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            throw new AssertionError("Expected " + expected + ", but got " + actual + ".");
        }
    }

    private static String newName() {
        return "java-" + UUID.randomUUID();
    }

    private static byte[] bytes(String text) {
        return text.getBytes(UTF_8);
    }

    private static String body(Delivery delivery) {
        return new String(delivery.getBody(), UTF_8);
    }
}
