import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import javax.management.MBeanServerConnection;
import javax.management.Notification;
import javax.management.NotificationListener;
import javax.management.ObjectName;
import javax.management.remote.JMXConnectionNotification;
import javax.management.remote.JMXConnector;
import javax.management.remote.JMXConnectorFactory;
import javax.management.remote.JMXServiceURL;

/**
 * Makes many JMX calls on the local Cassandra from one JVM. `nodetool` makes one, and cannot stream SSTables.
 *
 * Arguments: the JMX port, then the calls that jmx.rs and the folder job describe. It stops at the first failure.
 * The pilot embeds the class file. To rebuild it: javac --release 8 -g:none Calls.java
 */
public final class Calls {
    /** The exit code if Cassandra rejects files. */
    private static final int REJECTED = 3;
    private static final String STORAGE = "org.apache.cassandra.db:type=StorageService";
    private static final String SENT = "org.apache.cassandra.metrics:type=Streaming,name=TotalOutgoingBytes";
    /** Ordinals of Cassandra's ProgressEventType. */
    private static final int EVENT_ERROR = 2;
    private static final int EVENT_SUCCESS = 4;
    private static final int EVENT_COMPLETE = 5;

    private static JMXConnector connector;
    private static MBeanServerConnection server;

    public static void main(String[] args) {
        try {
            JMXServiceURL url = new JMXServiceURL("service:jmx:rmi:///jndi/rmi://127.0.0.1:" + args[0] + "/jmxrmi");
            connector = JMXConnectorFactory.connect(url);
            server = connector.getMBeanServerConnection();
            int at = 1;
            while (at < args.length) {
                if (args[at].equals("import")) {
                    importFiles(args[at + 1], args[at + 2], args[at + 3], Boolean.parseBoolean(args[at + 4]));
                    at += 5;
                } else if (args[at].equals("stream")) {
                    stream(args[at + 1], Long.parseLong(args[at + 2]));
                    at += 3;
                } else if (args[at].equals("snapshot")) {
                    snapshot(args[at + 1], args[at + 2]);
                    at += 3;
                } else if (args[at].equals("local-ring")) {
                    printLocalRing(args[at + 1], args[at + 2], Integer.parseInt(args[at + 3]), Integer.parseInt(args[at + 4]));
                    at += 5;
                } else if (args[at].equals("repair-ranges")) {
                    repairRanges(args[at + 1], args[at + 2], args[at + 3], args[at + 4], args[at + 5]);
                    at += 6;
                } else if (args[at].equals("rebuild")) {
                    rebuild(args[at + 1], args[at + 2], null);
                    at += 3;
                } else if (args[at].equals("rebuild-slice")) {
                    rebuildSlice(args[at + 1], args[at + 2], Long.parseLong(args[at + 3]), Long.parseLong(args[at + 4]));
                    at += 5;
                } else {
                    fail(1, "unknown call " + args[at]);
                }
            }
        } catch (Exception error) {
            Throwable cause = error;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            fail(1, cause.toString());
        }
        System.exit(0);
    }

    private static void importFiles(String keyspace, String table, String folder, boolean verify) throws Exception {
        ObjectName bean = new ObjectName("org.apache.cassandra.db:type=Tables,keyspace=" + keyspace + ",table=" + table);
        // After the folders: resetLevel, clearRepaired, verifySSTables, verifyTokens, invalidateCaches, extendedVerify, copyData.
        Object[] values = {new HashSet<>(Collections.singleton(folder)), true, true, verify, false, true, false, false};
        String[] types = {"java.util.Set", "boolean", "boolean", "boolean", "boolean", "boolean", "boolean", "boolean"};
        if (!((List<?>) server.invoke(bean, "importNewSSTables", values, types)).isEmpty()) {
            fail(REJECTED, "Cassandra rejected the files of table " + table);
        }
    }

    private static void stream(String folder, long leastBytes) throws Exception {
        long before = sentBytes();
        server.invoke(new ObjectName(STORAGE), "bulkLoad", new Object[] {folder}, new String[] {"java.lang.String"});
        long sent = sentBytes() - before;
        // Cassandra skips the files that it cannot open, and still reports success.
        if (sent < leastBytes) {
            fail(1, "Cassandra streamed only " + sent + " of " + leastBytes + " bytes from " + folder);
        }
    }

    /** Cassandra registers this counter with the first stream after its start. */
    private static long sentBytes() throws Exception {
        ObjectName counter = new ObjectName(SENT);
        return server.isRegistered(counter) ? (Long) server.getAttribute(counter, "Count") : 0;
    }

    private static void snapshot(String tag, String keyspace) throws Exception {
        Object[] values = {tag, new HashMap<String, String>(), new String[] {keyspace}};
        String[] types = {"java.lang.String", "java.util.Map", String[].class.getName()};
        server.invoke(new ObjectName(STORAGE), "takeSnapshot", values, types);
    }

    /**
     * Prints the number of ranges, then one page of `start end address ...` without the foreign addresses. Adjacent ranges with
     * the same addresses are merged, so the output does not grow with other datacenters. A range with one replica has no address.
     */
    @SuppressWarnings("unchecked")
    private static void printLocalRing(String keyspace, String foreignList, int skipped, int most) throws Exception {
        Set<InetAddress> foreign = new HashSet<>();
        for (String address : foreignList.split(",")) {
            foreign.add(InetAddress.getByName(address));
        }
        Object ring = server.invoke(new ObjectName(STORAGE), "getRangeToEndpointMap", new Object[] {keyspace}, new String[] {"java.lang.String"});
        Map<String, String> endOf = new HashMap<>();
        Map<String, String> replicasFrom = new HashMap<>();
        for (Map.Entry<List<String>, List<String>> range : ((Map<List<String>, List<String>>) ring).entrySet()) {
            StringBuilder replicas = new StringBuilder();
            for (String replica : range.getValue()) {
                String address = replica.split("%")[0];
                if (range.getValue().size() > 1 && !foreign.contains(InetAddress.getByName(address))) {
                    replicas.append(' ').append(address);
                }
            }
            endOf.put(range.getKey().get(0), range.getKey().get(1));
            replicasFrom.put(range.getKey().get(0), replicas.toString());
        }
        Set<String> borders = new HashSet<>();
        for (Map.Entry<String, String> range : endOf.entrySet()) {
            if (!replicasFrom.get(range.getKey()).equals(replicasFrom.get(range.getValue()))) {
                borders.add(range.getValue());
            }
        }
        if (borders.isEmpty()) {
            borders.add(Collections.min(endOf.keySet()));
        }
        List<String> starts = new ArrayList<>(borders);
        Collections.sort(starts);
        System.out.println(starts.size());
        for (String start : starts.subList(skipped, Math.min(skipped + most, starts.size()))) {
            String end = endOf.get(start);
            while (!borders.contains(end)) {
                end = endOf.get(end);
            }
            System.out.println(start + " " + end + replicasFrom.get(start));
        }
    }

    /** A full repair of many ranges. It fails if a replica is down, or if this node is no replica of a range. */
    private static void repairRanges(String keyspace, String tables, String hosts, String paxos, String ranges) throws Exception {
        Map<String, String> options = new HashMap<>();
        options.put("parallelism", "parallel");
        options.put("incremental", "false");
        options.put("columnFamilies", tables);
        options.put("hosts", hosts);
        options.put("repairPaxos", paxos);
        options.put("ranges", ranges);
        // getParentRepairStatus returns a Guava list, which this JVM cannot read.
        BlockingQueue<Notification> events = new LinkedBlockingQueue<>();
        NotificationListener listener = (event, unused) -> events.add(event);
        ObjectName storage = new ObjectName(STORAGE);
        connector.addConnectionNotificationListener(listener, null, null);
        server.addNotificationListener(storage, listener, null, null);
        String[] types = {"java.lang.String", "java.util.Map"};
        Object command = server.invoke(storage, "repairAsync", new Object[] {keyspace, options}, types);
        if (command.equals(0)) {
            fail(1, "keyspace " + keyspace + " has fewer than two replicas now");
        }
        awaitRepair(events, "repair:" + command);
    }

    /** Returns only after the event that reports success. */
    private static void awaitRepair(BlockingQueue<Notification> events, String tag) throws Exception {
        String problem = "the repair failed";
        while (true) {
            Notification event = events.poll(1, TimeUnit.SECONDS);
            if (event == null) {
                // This throws if Cassandra has stopped.
                server.getMBeanCount();
            } else if (event instanceof JMXConnectionNotification) {
                fail(1, "the result of the repair is unknown: " + event.getType());
            } else if (tag.equals(event.getSource())) {
                Object type = ((Map<?, ?>) event.getUserData()).get("type");
                if (type.equals(EVENT_SUCCESS)) {
                    return;
                } else if (type.equals(EVENT_ERROR)) {
                    fail(1, String.valueOf(event.getMessage()));
                } else if (type.equals(EVENT_COMPLETE)) {
                    fail(1, problem);
                } else if (String.valueOf(event.getMessage()).contains("failed")) {
                    problem = event.getMessage();
                }
            }
        }
    }

    /** Returns when the stream has ended. Without ranges, it streams all that this node replicates. */
    private static void rebuild(String source, String keyspace, String ranges) throws Exception {
        String text = "java.lang.String";
        Object[] values = {source, keyspace, ranges, null};
        server.invoke(new ObjectName(STORAGE), "rebuild", values, new String[] {text, text, text, text});
    }

    /** Rebuilds this node's ranges within the Murmur3 tokens (low, high]. Cassandra refuses a range that spans two of its own. */
    private static void rebuildSlice(String source, String keyspace, long low, long high) throws Exception {
        ObjectName storage = new ObjectName(STORAGE);
        Map<?, ?> endpoints = (Map<?, ?>) server.getAttribute(storage, "HostIdToEndpointWithPort");
        Object own = endpoints.get(server.getAttribute(storage, "LocalHostId"));
        Object[] values = {keyspace};
        Object ring = server.invoke(storage, "getRangeToEndpointWithPortMap", values, new String[] {"java.lang.String"});
        StringBuilder ranges = new StringBuilder();
        boolean isReplica = false;
        for (Map.Entry<?, ?> range : ((Map<?, ?>) ring).entrySet()) {
            if (!((List<?>) range.getValue()).contains(own)) {
                continue;
            }
            isReplica = true;
            long start = Long.parseLong((String) ((List<?>) range.getKey()).get(0));
            long end = Long.parseLong((String) ((List<?>) range.getKey()).get(1));
            if (start < end) {
                appendRange(ranges, Math.max(start, low), Math.min(end, high));
            } else {
                appendRange(ranges, Math.max(start, low), high);
                appendRange(ranges, low, Math.min(end, high));
            }
        }
        if (!isReplica) {
            throw new IllegalStateException(own + " owns no range of keyspace " + keyspace);
        }
        if (ranges.length() > 0) {
            rebuild(source, keyspace, ranges.toString());
        }
    }

    private static void appendRange(StringBuilder ranges, long start, long end) {
        if (start < end) {
            ranges.append(ranges.length() > 0 ? ",(" : "(").append(start).append(',').append(end).append(']');
        }
    }

    private static void fail(int code, String message) {
        System.err.println("error: " + message.replace('\n', ' '));
        System.exit(code);
    }
}
