# Two ways to get targets from `conclave catalog`. Choose one job. Debian's Prometheus supports only the first.
# Both also scrape instances that get no requests. The first job provides these labels, by which you can filter:
# __meta_conclave_{service,id,status,weight,zone,version,tags,metadata_NAME}
scrape_configs:
  - job_name: by-http-sd
    http_sd_configs:
      - url: "http://127.0.0.1:8500/http_sd/web"
        refresh_interval: 5s
  - job_name: by-consul-sd
    consul_sd_configs:
      - server: "127.0.0.1:8500"
        services: [web]
        refresh_interval: 1s
