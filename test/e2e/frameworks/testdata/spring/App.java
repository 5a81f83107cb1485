import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;

/** The application of the manual's recipe. */
@SpringBootConfiguration(proxyBeanMethods = false)
public class App {
    public static void main(String[] args) throws Exception {
        var environment = SpringApplication.run(App.class, args).getEnvironment();
        System.out.println(environment.resolveRequiredPlaceholders("started with ${greeting} and ${db.max-pool-size}"));
        Thread.currentThread().join();
    }
}
