package example;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestClient;

/** A service that uses Manifest through Spring Cloud Consul. All settings for the registry are in application.yml. */
@SpringBootApplication
public class Greeter {
  public static void main(String[] arguments) {
    SpringApplication.run(Greeter.class, arguments);
  }

  /** A client from this builder takes the host of a URL as the name of a service, and uses its instances in turn. */
  @Bean
  @LoadBalanced
  RestClient.Builder services() {
    return RestClient.builder();
  }

  @RestController
  static class Routes {
    private final Environment settings;
    private final RestClient services;

    Routes(Environment settings, RestClient.Builder services) {
      this.settings = settings;
      this.services = services.build();
    }

    /** The key config/greeter/greeting sets the greeting, also while the service runs. */
    @GetMapping(path = "/greet/{name}", produces = "text/plain")
    String greet(@PathVariable String name) {
      return settings.getProperty("greeting", "Hello") + " " + name + "\n";
    }

    /** Calls an instance of the service billing. */
    @GetMapping(path = "/billing", produces = "text/plain")
    String billing() {
      return services.get().uri("http://billing/").retrieve().body(String.class);
    }
  }
}
