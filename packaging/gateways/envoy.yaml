# Envoy with listeners and routes of your own. Only the instances of the service web come from `conclave xds`.
# To prefer a zone, give the node a locality with that zone.
node: {id: gateway-1, cluster: gateways}
dynamic_resources:
  ads_config:
    api_type: GRPC
    grpc_services: [{envoy_grpc: {cluster_name: conclave-xds}}]
static_resources:
  listeners:
  - address: {socket_address: {address: 127.0.0.1, port_value: 8080}}
    filter_chains:
    - filters:
      - name: http
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
          stat_prefix: site
          http_filters:
          - name: router
            typed_config: {"@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router}
          route_config:
            virtual_hosts:
            - name: site
              domains: ["*"]
              routes:
              - match: {prefix: /}
                route: {cluster: web}
              retry_policy:
                retry_on: connect-failure,refused-stream,reset-before-request
                num_retries: 20
                retry_host_predicate:
                - name: previous_hosts
                  typed_config:
                    "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
  clusters:
  - name: conclave-xds
    type: STRICT_DNS
    load_assignment:
      cluster_name: conclave-xds
      endpoints:
      - lb_endpoints:
        - endpoint: {address: {socket_address: {address: 127.0.0.1, port_value: 18000}}}
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config:
          http2_protocol_options: {connection_keepalive: {interval: 10s, timeout: 10s}}
  - name: web
    type: EDS
    eds_cluster_config: {eds_config: {ads: {}}}
    connect_timeout: 1s
    circuit_breakers: {thresholds: [{max_retries: 1024}]}
    typed_extension_protocol_options:
      envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
        "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
        explicit_http_config: {http_protocol_options: {}}
        common_http_protocol_options: {idle_timeout: 1s}
    common_lb_config: {healthy_panic_threshold: {value: 33}}
    # Without this line, Envoy can keep using an instance that was taken out while `conclave xds` was unreachable.
    ignore_health_on_host_removal: true
    # The checks let Envoy avoid a dead machine.
    health_checks:
    - {interval: 2s, no_traffic_interval: 2s, timeout: 2s, unhealthy_threshold: 3, healthy_threshold: 1, http_health_check: {path: /}}
