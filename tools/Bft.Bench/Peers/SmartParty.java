import bftsmart.tom.MessageContext;
import bftsmart.tom.ServiceReplica;
import bftsmart.tom.core.TOMSender;
import bftsmart.tom.core.messages.TOMMessage;
import bftsmart.tom.core.messages.TOMMessageType;
import bftsmart.tom.server.defaultservices.DefaultRecoverable;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.security.Security;
import java.util.Arrays;
import org.bouncycastle.jce.provider.BouncyCastleProvider;

/** One process of BFT-SMaRt for the bench. Arguments: role, id, the port on which it waits for the bench once it is ready, bytes of a message. */
public final class SmartParty {
    private static final int BUFFER_BYTES = 64 * 1024;
    private static final byte[] NOTHING = {};

    public static void main(String[] arguments) {
        String role = arguments[0];
        int id = Integer.parseInt(arguments[1]);
        int port = Integer.parseInt(arguments[2]);
        try {
            Security.addProvider(new BouncyCastleProvider()); // the library signs with it, but does not register it
            if (role.equals("publisher")) {
                new Publisher(id).run(port, Integer.parseInt(arguments[3]));
            } else {
                new Replica().start(id, port, role.equals("delivering-replica"));
            }
        } catch (Throwable problem) {
            fail(problem);
        }
    }

    /** The library's threads would keep the process alive, and the bench waiting. */
    private static void fail(Throwable problem) {
        System.err.println(problem);
        Runtime.getRuntime().halt(1);
    }

    private static Socket awaitBench(int port) throws IOException {
        try (ServerSocket listener = new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1"))) {
            Socket bench = listener.accept();
            bench.setTcpNoDelay(true);
            return bench;
        }
    }

    /** The cheapest service that there can be: no state, empty replies. One replica passes on what it executes. */
    private static final class Replica extends DefaultRecoverable {
        private volatile OutputStream consumer = OutputStream.nullOutputStream();

        void start(int id, int port, boolean isDelivering) throws IOException {
            new ServiceReplica(id, this, this); // returns when it has heard from the others
            Socket bench = awaitBench(port);
            if (isDelivering) {
                consumer = new BufferedOutputStream(bench.getOutputStream(), BUFFER_BYTES);
            }
        }

        @Override
        public byte[][] appExecuteBatch(byte[][] messages, MessageContext[] contexts, boolean isFresh) {
            try {
                for (byte[] message : messages) {
                    consumer.write(message);
                }

                consumer.flush();
            } catch (IOException problem) {
                fail(problem);
            }

            byte[][] replies = new byte[messages.length][];
            Arrays.fill(replies, NOTHING);
            return replies;
        }

        @Override
        public byte[] appExecuteUnordered(byte[] message, MessageContext context) {
            return NOTHING;
        }

        @Override
        public byte[] getSnapshot() {
            return NOTHING;
        }

        @Override
        public void installSnapshot(byte[] snapshot) {
        }
    }

    /**
     * Makes an ordered request of each message from the bench, and tells it how many are acked.
     * Not an AsynchServiceProxy: that one's tables of requests are written under one lock and read under another.
     */
    private static final class Publisher extends TOMSender {
        private final long[] executed = new long[getViewManager().getCurrentViewN()];
        private volatile DataOutputStream acks;
        private long acked;

        Publisher(int id) {
            super(id, null, null);
        }

        void run(int port, int size) throws IOException {
            Socket bench = awaitBench(port);
            acks = new DataOutputStream(bench.getOutputStream());
            DataInputStream messages = new DataInputStream(new BufferedInputStream(bench.getInputStream(), BUFFER_BYTES));
            while (true) {
                byte[] message = new byte[size];
                messages.readFully(message);
                TOMulticast(message, generateRequestId(TOMMessageType.ORDERED_REQUEST), generateOperationId(), TOMMessageType.ORDERED_REQUEST);
            }
        }

        /** A replica executes one client's requests in order, so a reply stands for all before it. */
        @Override
        public synchronized void replyReceived(TOMMessage reply) {
            executed[reply.getSender()] = Math.max(executed[reply.getSender()], reply.getSequence() + 1L);
            long[] ranked = executed.clone();
            Arrays.sort(ranked);
            long byQuorum = ranked[ranked.length - getReplyQuorum()];
            if (byQuorum > acked) {
                acked = byQuorum;
                try {
                    acks.writeLong(acked);
                } catch (IOException problem) {
                    fail(problem);
                }
            }
        }
    }
}
