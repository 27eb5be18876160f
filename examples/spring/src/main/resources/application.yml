server:
  port: ${PORT:9000}
spring:
  application:
    name: greeter
  config:
    import: "consul:"
  cloud:
    consul:
      host: localhost
      port: 8500
      config:
        acl-token: ${CONSUL_HTTP_TOKEN:}
        watch:
          wait-time: 5
      discovery:
        acl-token: ${CONSUL_HTTP_TOKEN:}
        prefer-ip-address: true
        query-passing: true
        consistency-mode: stale
        health-check-path: /actuator/health/readiness
        health-check-interval: 10s
        health-check-critical-timeout: 10m
        metadata:
          version: 1.0.0
    loadbalancer:
      cache:
        ttl: 2s
management:
  health:
    consul:
      enabled: false
  endpoint:
    health:
      probes:
        enabled: true
