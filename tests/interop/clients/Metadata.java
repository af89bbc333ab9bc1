import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;

/** Asks for tables and columns as Metabase, DBeaver and DataGrip do, and reads rows in parts. Prints a line for each row. */
public class Metadata {
    public static void main(String[] arguments) throws SQLException {
        String url = "jdbc:postgresql://127.0.0.1:" + arguments[0] + "/" + arguments[2];
        try (Connection connection = DriverManager.getConnection(url, arguments[1], "")) {
            DatabaseMetaData known = connection.getMetaData();
            String[] kinds = {"TABLE", "VIEW"};
            print("tables", known.getTables(null, "gold", "%", kinds), "TABLE_SCHEM", "TABLE_NAME", "TABLE_TYPE", "REMARKS");
            print("columns", known.getColumns(null, "gold", "sales", "%"), "COLUMN_NAME", "DATA_TYPE", "TYPE_NAME", "COLUMN_SIZE",
                "DECIMAL_DIGITS", "NULLABLE", "REMARKS", "ORDINAL_POSITION");
            print("keys", known.getPrimaryKeys(null, "gold", "sales"), "COLUMN_NAME");
            print("foreign keys", known.getImportedKeys(null, "gold", "sales"), "FKCOLUMN_NAME");
            print("indexes", known.getIndexInfo(null, "gold", "sales", false, true), "INDEX_NAME");
            connection.setAutoCommit(false);
            // The driver names a statement on the server once it has run five times.
            for (int run = 0; run < 7; run++) {
                try (PreparedStatement statement = connection.prepareStatement(
                        "SELECT id, customer, amount, sold FROM gold.sales WHERE id >= ? ORDER BY id")) {
                    statement.setFetchSize(1);
                    statement.setLong(1, run % 3);
                    print("rows " + run, statement.executeQuery(), "id", "customer", "amount", "sold");
                }
            }
            connection.commit();
        }
    }

    private static void print(String what, ResultSet rows, String... columns) throws SQLException {
        while (rows.next()) {
            List<String> values = new ArrayList<>();
            for (String column : columns) {
                values.add(rows.getString(column));
            }
            System.out.println(what + ": " + values);
        }
    }
}
