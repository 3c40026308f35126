// Usage: java Client DRIVER VARIABLE
// Commits the numbers from 0 to 29, one at a time, to the database that the variable names.

import com.mongodb.ConnectionString;
import com.mongodb.client.MongoClients;
import java.sql.DriverManager;
import java.sql.SQLException;
import org.bson.Document;

public class Client {
    static final int ROWS = 30;

    static void withJdbc(String url) throws SQLException {
        try (var connection = DriverManager.getConnection(url)) {
            connection.setAutoCommit(false);
            var insert = connection.prepareStatement("INSERT INTO numbers VALUES (?)");
            for (int n = 0; n < ROWS; n++) {
                insert.setInt(1, n);
                insert.executeUpdate();
                connection.commit();
            }
        }
    }

    static void withMongoDb(ConnectionString url) {
        try (var client = MongoClients.create(url)) {
            var numbers = client.getDatabase(url.getDatabase()).getCollection("numbers");
            for (int n = 0; n < ROWS; n++) {
                numbers.insertOne(new Document("n", n));
            }
        }
    }

    public static void main(String[] arguments) throws SQLException {
        var url = System.getenv(arguments[1]);
        switch (arguments[0]) {
            case "jdbc" -> withJdbc(url);
            case "mongodb" -> withMongoDb(new ConnectionString(url));
            default -> throw new IllegalArgumentException("unknown driver " + arguments[0]);
        }
    }
}
