package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.consul.serviceregistry.ConsulRegistration;
import org.springframework.cloud.consul.serviceregistry.ConsulServiceRegistry;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;

/** An application that Spring Cloud Consul registers. It answers "spring". */
@SpringBootApplication
@RestController
public class Shop {
  private final ConsulServiceRegistry registry;
  private final ConsulRegistration registration;
  private final DiscoveryClient discovery;

  Shop(ConsulServiceRegistry registry, ConsulRegistration registration, DiscoveryClient discovery) {
    this.registry = registry;
    this.registration = registration;
    this.discovery = discovery;
  }

  public static void main(String[] arguments) {
    SpringApplication.run(Shop.class, arguments);
  }

  @GetMapping("/")
  String name() {
    return "spring";
  }

  @GetMapping("/view")
  String view() {
    return registry.getStatus(registration) + " " + discovery.getInstances("web").size();
  }

  @PostMapping("/maintenance")
  void maintenance(@RequestParam boolean on) {
    registry.setStatus(registration, on ? "OUT_OF_SERVICE" : "UP");
  }
}
