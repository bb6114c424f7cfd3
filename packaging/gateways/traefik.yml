# Traefik with the backends that `conclave catalog` lists. It needs retry.yml in its working directory.
entryPoints:
  web:
    address: "127.0.0.1:8080"
    http:
      middlewares: [again@file]
serversTransport:
  forwardingTimeouts:
    dialTimeout: 1s
    responseHeaderTimeout: 60s
    idleConnTimeout: 1s
providers:
  providersThrottleDuration: 100ms
  file:
    filename: retry.yml
  consulCatalog:
    watch: true
    exposedByDefault: false
    endpoint:
      address: "127.0.0.1:8500"
