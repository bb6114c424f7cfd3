# For traefik.yml: try another instance when one has crashed.
http:
  middlewares:
    again:
      retry:
        attempts: 20
