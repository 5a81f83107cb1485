import io.smallrye.config.*;
import io.smallrye.config.source.yaml.YamlConfigSource;
import java.nio.file.*;
import java.util.*;

/** Loads each set with rising ordinals, under its profile or else under each of Quarkus's. */
public class Compare {
    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of("index"))) {
            System.out.println(compare(List.of(line.split("\\|"))).replaceAll("[\r\n]", " "));
        }
    }

    static String compare(List<String> set) {
        String verdict = "invalid";
        try {
            int settings = 0;
            for (String profile : set.get(1).isEmpty() ? List.of("dev", "test", "prod") : List.of(set.get(1))) {
                var want = load(Path.of(set.get(0), "sources"), set.subList(4, set.size()), profile);
                verdict = "differs";
                var got = load(Path.of(set.get(0), "merged"), set.subList(3, 4), profile);
                if (!got.equals(want)) {
                    var both = new HashSet<>(got.entrySet().stream().filter(want.entrySet()::contains).map(Map.Entry::getKey).toList());
                    got.keySet().removeAll(both);
                    want.keySet().removeAll(both);
                    return "differs\t" + profile + " has " + got + ", not " + want;
                }
                settings = want.size();
            }
            return "equal\t" + settings + " settings";
        } catch (Exception e) {
            return verdict + "\t" + e;
        }
    }

    static Map<String, String> load(Path dir, List<String> files, String profile) throws Exception {
        var builder = new SmallRyeConfigBuilder().addDefaultInterceptors().withProfile(profile);
        int ordinal = 250;
        for (String name : files) {
            var url = dir.resolve(name).toUri().toURL();
            builder.withSources(name.endsWith(".properties") ? new PropertiesConfigSource(url, ordinal++) : new YamlConfigSource(url, ordinal++));
        }
        var config = builder.build();
        var values = new TreeMap<String, String>();
        for (String name : config.getPropertyNames()) {
            if (!name.startsWith("%")) {
                var value = config.getConfigValue(name);
                values.put(name, value.getValue() != null ? value.getValue() : value.getRawValue());
            }
        }
        return values;
    }
}
