import java.nio.file.*;
import java.util.*;
import org.springframework.boot.context.config.ConfigDataEnvironmentPostProcessor;
import org.springframework.boot.context.properties.bind.*;
import org.springframework.boot.context.properties.source.*;
import org.springframework.core.ResolvableType;
import org.springframework.core.env.*;

/** Lets Spring Boot find each set's files, and binds every setting as an application would. */
public class Compare {
    public static void main(String[] args) throws Exception {
        ((ch.qos.logback.classic.Logger) org.slf4j.LoggerFactory.getLogger("ROOT")).setLevel(ch.qos.logback.classic.Level.OFF);
        for (String line : Files.readAllLines(Path.of("index"))) {
            System.out.println(compare(line.split("\\|")).replaceAll("[\r\n]", " "));
        }
    }

    static String compare(String[] set) {
        String verdict = "invalid";
        try {
            var direct = load(Path.of(set[0], "sources"), set[1]);
            var names = names(direct);
            var want = bind(direct, names);
            verdict = "differs";
            var merged = load(Path.of(set[0], "merged"), set[1]);
            names.addAll(names(merged));
            want = bind(direct, names);
            var got = bind(merged, names);
            for (String name : want.keySet()) {
                if (!Objects.equals(got.get(name), want.get(name))) {
                    return "differs\t" + name + " is " + got.get(name) + ", not " + want.get(name);
                }
            }
            return "equal\t" + want.size() + " settings";
        } catch (Exception e) {
            return verdict + "\t" + e;
        }
    }

    static ConfigurableEnvironment load(Path dir, String profile) throws Exception {
        var environment = new AbstractEnvironment() {};
        var variables = new HashMap<String, Object>();
        for (String name : List.of("variables", "prod.env")) {
            if (Files.exists(dir.resolve(name))) {
                Files.readAllLines(dir.resolve(name)).forEach(line -> variables.put(line.split("=")[0], line.split("=", 2)[1]));
            }
        }
        var arguments = new HashMap<String, Object>(Map.of("spring.config.location", "optional:file:" + dir + "/"));
        if (!profile.equals("default")) { // That stands for a program that starts without a profile.
            arguments.put("spring.profiles.active", profile);
        }
        environment.getPropertySources().addLast(new MapPropertySource("arguments", arguments));
        environment.getPropertySources().addLast(new SystemEnvironmentPropertySource("systemEnvironment", variables));
        ConfigurationPropertySources.attach(environment);
        ConfigDataEnvironmentPostProcessor.applyTo(environment);
        return environment;
    }

    /** Returns the names in the files as a class would declare them. That of a list ends in [. */
    static TreeSet<String> names(ConfigurableEnvironment environment) {
        // The sets may give these only as variables.
        var names = new TreeSet<>(List.of("server.port", "db.host", "db.max-pool-size", "my-app.allowed-hosts["));
        for (var source : environment.getPropertySources()) {
            if (source instanceof EnumerablePropertySource<?> file && !(source instanceof SystemEnvironmentPropertySource)) {
                for (String name : file.getPropertyNames()) {
                    name = name.replaceAll("\\[[0-9]{1,2}].*", "[").replaceAll("([a-z0-9])_?([A-Z])", "$1-$2").replace('_', '-');
                    if (!name.startsWith("spring.config.")) {
                        names.add(name.contains("[/") ? name : name.toLowerCase());
                    }
                }
            }
        }
        return names;
    }

    static Map<String, Object> bind(ConfigurableEnvironment environment, TreeSet<String> names) {
        var binder = Binder.get(environment);
        var values = new TreeMap<String, Object>();
        var map = Bindable.mapOf(String.class, String.class);
        for (String name : List.of("logging.level", "spring.jpa.properties")) {
            values.put(name + ".*", binder.bind(name, map).orElse(Map.of()));
        }
        for (String name : names) {
            var key = ConfigurationPropertyName.adapt(name.replaceAll("\\[$", ""), '.');
            if (name.endsWith("[")) {
                try {
                    values.put(name, binder.bind(key, Bindable.listOf(String.class)).orElse(null));
                } catch (BindException e) {
                    values.put(name, binder.bind(key, Bindable.of(ResolvableType.forClassWithGenerics(List.class, map.getType()))).orElse(null));
                }
            } else if (!names.contains(name + "[")) {
                Object value = binder.bind(key, Bindable.of(Object.class)).orElse(null);
                String text = value == null || value instanceof Map<?, ?> ? null : value.toString();
                // An application binds a section by its fields, so an empty section is no setting.
                boolean section = !names.subSet(name + ".", name + "/").isEmpty() || !names.subSet(name + "[", name + "\\").isEmpty();
                values.put(name, section && "".equals(text) ? null : text);
            }
        }
        return values;
    }
}
