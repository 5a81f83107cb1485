import java.io.FileInputStream;
import java.util.Properties;
import java.util.StringJoiner;

/** Prints a properties file as a JSON object. */
public class ReadProperties {
    public static void main(String[] args) throws Exception {
        Properties properties = new Properties();
        properties.load(new FileInputStream(args[0]));
        StringJoiner json = new StringJoiner(",", "{", "}");
        for (String name : properties.stringPropertyNames()) {
            json.add(quote(name) + ":" + quote(properties.getProperty(name)));
        }
        System.out.println(json);
    }

    static String quote(String text) {
        StringBuilder out = new StringBuilder("\"");
        for (char c : text.toCharArray()) {
            out.append("\\u").append(Integer.toHexString(0x10000 | c).substring(1));
        }
        return out.append('"').toString();
    }
}
