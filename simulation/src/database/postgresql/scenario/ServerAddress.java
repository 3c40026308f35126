import java.sql.DriverManager;
import java.sql.SQLException;

/** Prints the address of the server that a JDBC URL leads to. */
class ServerAddress {
    public static void main(String[] arguments) throws SQLException {
        try (var connection = DriverManager.getConnection(arguments[0], System.getenv("PGUSER"), System.getenv("PGPASSWORD"));
                var rows = connection.createStatement().executeQuery("SELECT host(inet_server_addr())")) {
            rows.next();
            System.out.println(rows.getString(1));
        }
    }
}
