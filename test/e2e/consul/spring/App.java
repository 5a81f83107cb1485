package app;

import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.context.config.annotation.RefreshScope;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Serves its two settings at /. They have defaults, so it also starts without configuration. */
@SpringBootApplication
public class App {
    public static void main(String[] args) {
        SpringApplication.run(App.class, args);
    }

    @RestController
    @RefreshScope
    public static class Settings {
        @Value("${db.url:none} ${region:none}")
        private String text;

        @GetMapping("/")
        public String show() {
            return "[" + text + "]";
        }
    }
}
