/*
 * A service that registers over REST, with nothing but the JDK (25 or newer). See docs/languages.md.
 * Run: PORT=9003 java examples/Greeter.java
 */

import module java.net.http;
import module jdk.httpserver;

final String[] MEMBERS = System.getenv().getOrDefault("MANIFEST_URL", "http://localhost:8500").split(",");
final String TOKEN = System.getenv().getOrDefault("MANIFEST_AUTH_TOKEN", "");
// The REST port speaks only HTTP/1.1, so the client must not ask for an upgrade to HTTP/2.
final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

void main() throws IOException {
  int port = Integer.parseInt(System.getenv().getOrDefault("PORT", "9000"));
  HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
  server.createContext("/greet/", exchange -> {
    String name = exchange.getRequestURI().getPath().substring("/greet/".length());
    byte[] body = ("Hello " + name + "\n").getBytes(StandardCharsets.UTF_8);
    exchange.getResponseHeaders().set("Content-Type", "text/plain; charset=utf-8");
    exchange.sendResponseHeaders(200, body.length);
    exchange.getResponseBody().write(body);
    exchange.close();
  });
  server.start();

  // Each process has an id of its own, so it never replaces or deregisters the instance of another process.
  String id = "greeter-" + UUID.randomUUID();
  String path = "/v1/services/greeter/" + id;
  String registration = """
      {"name": "greeter", "id": "%s", "version": "1.0.0", "interfaces": {"REST": "http://127.0.0.1:%s"}}
      """.formatted(id, port);
  Thread heartbeats = new Thread(() -> keepRegistered(path, registration));
  heartbeats.start();

  Runtime.getRuntime().addShutdownHook(new Thread(() -> {
    try {
      // The heartbeats end first, because they would register the instance again.
      heartbeats.interrupt();
      heartbeats.join();
      send("DELETE", path, "");
      // Clients learn within milliseconds that this instance is gone. Then finish what they sent.
      Thread.sleep(200);
    } catch (IOException | InterruptedException error) {
      System.err.println("cannot deregister: " + error);
    }
    server.stop(1);
  }));
}

/** Sends a heartbeat every 10 s, and registers the instance whenever the registry does not list it. */
void keepRegistered(String path, String registration) {
  try {
    while (true) {
      try {
        HttpResponse<String> response = send("PUT", path + "/heartbeat", "");
        if (response.statusCode() == 404 || response.statusCode() == 410) {
          response = send("POST", "/v1/services", registration);
        }
        if (response.statusCode() >= 400) System.err.println("the registry refuses: " + response.body());
      } catch (IOException error) {
        System.err.println("the registry is unavailable: " + error);
      }
      Thread.sleep(10_000);
    }
  } catch (InterruptedException stopped) {
    // The program is ending.
  }
}

/** Tries one member after another, until a member sends a response that is no server error. */
HttpResponse<String> send(String method, String path, String body) throws IOException, InterruptedException {
  IOException failure = new IOException("MANIFEST_URL names no member");
  for (String member : MEMBERS) {
    HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(member + path))
        .timeout(Duration.ofSeconds(3))
        .method(method, HttpRequest.BodyPublishers.ofString(body));
    if (!body.isEmpty()) request.header("Content-Type", "application/json");
    if (!TOKEN.isEmpty()) request.header("Authorization", "Bearer " + TOKEN);
    try {
      HttpResponse<String> response = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
      if (response.statusCode() < 500) return response;
      failure = new IOException(response.body());
    } catch (IOException error) {
      failure = error;
    }
  }
  throw failure;
}
