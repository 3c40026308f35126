// An application with HikariCP. ../applications.py describes its arguments and its output.

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Objects;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Collectors;

public class Client {
    private static final String INSERT = "INSERT INTO t VALUES (?)";
    private static final String SELECT = "SELECT k FROM t WHERE k = ?";

    private HikariDataSource pool;
    private boolean writes;
    private long pause;
    private volatile boolean stop;

    void main(String[] arguments) throws Exception {
        String database = arguments[0], address = arguments[1], prefix = arguments[3];
        int clients = Integer.parseInt(arguments[4]);
        writes = arguments[2].equals("write");
        pause = Long.parseLong(arguments[5]);

        var config = new HikariConfig();
        String tls = database.equals("mysql") ? "sslMode=REQUIRED" : "sslmode=require";
        config.setJdbcUrl("jdbc:%s://%s/app?%s".formatted(database, address, tls));
        config.setUsername("app");
        config.setPassword(System.getenv("PASSWORD"));
        config.setMaximumPoolSize(clients);
        pool = new HikariDataSource(config);
        // HikariCP opens its connections one by one, and the benchmark needs all of them.
        while (pool.getHikariPoolMXBean().getTotalConnections() < clients) {
            Thread.sleep(50);
        }

        try (var _ = pool; var threads = Executors.newFixedThreadPool(clients)) {
            var running = new ArrayList<Future<?>>();
            for (int index = 0; index < clients; index++) {
                int client = index;
                running.add(threads.submit(() -> {
                    Thread.sleep(pause * client / clients);
                    run(prefix, client);
                    return null;
                }));
            }
            System.in.readAllBytes();
            stop = true;
            for (var future : running) {
                future.get();
            }
        }
    }

    private void run(String prefix, int client) throws InterruptedException {
        for (int number = 0; !stop; number++) {
            String key = prefix + "-" + client + "-" + number;
            double start = now();
            String error = transact(key);
            IO.println("{\"client\":" + client + ",\"key\":" + quote(key) + ",\"start\":" + start + ",\"end\":" + now()
                + error + "}");
            if (!error.isEmpty()) {
                Thread.sleep(20);
            }
        }
    }

    /** Returns the JSON fields of the error, if there is one. */
    private String transact(String key) throws InterruptedException {
        String phase = "connect";
        try (Connection connection = pool.getConnection()) {
            phase = "first";
            connection.setAutoCommit(false);
            execute(connection, writes ? INSERT : SELECT, key);
            Thread.sleep(pause);
            if (!writes) {
                phase = "later";
                execute(connection, SELECT, key);
            }
            phase = "commit";
            connection.commit();
            // The pool restores autocommit, which is a statement in MySQL.
            phase = "release";
        } catch (SQLException error) {
            String state = Objects.requireNonNullElse(error.getSQLState(), "");
            String code = error.getErrorCode() == 0 ? state : state + "/" + error.getErrorCode();
            String message = error.getMessage() + (error.getCause() == null ? "" : ": " + error.getCause());
            return ",\"phase\":" + quote(phase) + ",\"code\":" + quote(code) + ",\"message\":" + quote(message);
        }
        return "";
    }

    private static void execute(Connection connection, String sql, String key) throws SQLException {
        try (var statement = connection.prepareStatement(sql)) {
            statement.setString(1, key);
            statement.execute();
        }
    }

    private static double now() {
        return System.currentTimeMillis() / 1000.0;
    }

    private static String quote(String text) {
        return text.chars()
            .mapToObj(c -> c < ' ' || c > '~' || c == '"' || c == '\\' ? "\\u%04x".formatted(c) : Character.toString(c))
            .collect(Collectors.joining("", "\"", "\""));
    }
}
