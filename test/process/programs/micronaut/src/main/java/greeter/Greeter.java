package greeter;

import io.micronaut.context.annotation.Value;
import io.micronaut.http.annotation.Controller;
import io.micronaut.http.annotation.Get;
import io.micronaut.runtime.Micronaut;

@Controller
public class Greeter {
  @Value("${greeting:Hello}")
  String greeting;

  @Get(value = "/greet/{name}", produces = "text/plain")
  String greet(String name) {
    return greeting + " " + name + "\n";
  }

  public static void main(String[] args) {
    // Micronaut must not try to find out in which cloud it runs.
    Micronaut.build(args).mainClass(Greeter.class).deduceEnvironment(false).start();
  }
}
