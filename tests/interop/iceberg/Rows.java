import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.Partitioning;
import org.apache.iceberg.Table;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.hadoop.HadoopTables;

/** Prints the fields of all partition specs of the table in a folder, and then some columns of each row. */
public class Rows {
    public static void main(String[] arguments) throws Exception {
        Table table = new HadoopTables(new Configuration()).load(arguments[0]);
        System.out.println(String.join(",", Partitioning.partitionType(table).fields().stream().map(field -> field.name()).toList()));
        try (var records = IcebergGenerics.read(table).build()) {
            for (Record record : records) {
                System.out.println(record.getField("id") + "," + record.getField("p") + "," + record.getField("ts"));
            }
        }
    }
}
