import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Map;
import org.yaml.snakeyaml.Yaml;

/** Prints each name and value of a YAML mapping on a line: s and a string's bytes, n and a number, or the type. */
public class Read {
    public static void main(String[] args) throws Exception {
        Map<Object, Object> fields = new Yaml().load(Files.readString(Path.of(args[0])));
        fields.forEach((name, value) -> System.out.println(describe(name) + " " + describe(value)));
    }

    private static String describe(Object value) {
        if (value instanceof String text) {
            return "s" + HexFormat.of().formatHex(text.getBytes(StandardCharsets.UTF_8));
        }
        if (value instanceof Number number) {
            return "n" + number;
        }
        return value == null ? "?null" : "?" + value.getClass().getSimpleName();
    }
}
