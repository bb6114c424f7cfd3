#include "conclave/render/gateway_templates.h"

namespace conclave::render {
namespace {

// These templates use only labels, addresses and weights. Those values cannot contain a delimiter,
// so no data in the store can inject a directive.

// nginx retries an unanswered GET on every server, and then marks all of them as failed. So unless
// there is only one instance, each is also listed as a backup that never fails. Idle connections
// close quickly, because a request on a connection to a dead host would hang.
constexpr std::string_view kNginx = R"(# Written by conclave render.
worker_processes auto;
events {
  worker_connections 4096;
}
http {
  access_log off;
{{#services}}
  upstream {{small_label}} {
{{#available}}
    server {{address}} weight={{weight}} max_fails=1 fail_timeout=10s;{{#first}}{{^last}}
    server {{address}} weight={{weight}} max_fails=0 backup;{{/last}}{{/first}}{{^first}}
    server {{address}} weight={{weight}} max_fails=0 backup;{{/first}}
{{/available}}{{^available}}
    server 127.0.0.1:1 down;
{{/available}}
    keepalive 32;
    keepalive_timeout {{#set.idle}}{{set.idle}}{{/set.idle}}{{^set.idle}}1s{{/set.idle}};
  }
{{/services}}
  map $http_host $client_host {
    "" $server_addr:$server_port;
    default $http_host;
  }
  server {
    listen {{#set.port}}{{set.port}}{{/set.port}}{{^set.port}}8080{{/set.port}};
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $client_host;
    proxy_connect_timeout 1s;
    proxy_next_upstream error timeout;
    proxy_next_upstream_timeout 30s;
{{#services}}
    location /{{label}}/ {
      proxy_pass http://{{small_label}}/;
    }
{{/services}}
  }
}
)";

// A check resets its connection before the handshake ends, so the application never sees it.
// HAProxy responds with 503 if all servers are down, so each instance is also an unchecked backup.
// HAProxy parses a backend in quadratic time, so a large backend gets only a sample of backups.
constexpr std::string_view kHaproxy = R"(# Written by conclave render.
defaults
  mode http
  timeout connect 1s
  timeout client 60s
  timeout server 60s
  retries 3
  option redispatch 1
  option allbackups
  default-server init-addr last,libc,none pool-purge-delay 250ms
  default-server check inter 1s downinter 200ms fall 2 rise 1
  default-server observe layer4 error-limit 1 on-error mark-down
  retry-on conn-failure empty-response

frontend services
  bind :{{#set.port}}{{set.port}}{{/set.port}}{{^set.port}}8080{{/set.port}}
  http-request disable-l7-retry unless METH_GET
{{#services}}
  use_backend {{label}} if { path_beg /{{label}}/ }
{{/services}}
{{#services}}

backend {{label}}
  http-request replace-path /{{label}}/(.*) /\1
{{#available}}
  server {{label}} {{address}} weight {{weight}}{{#sampled}}
  server {{label}}..spare {{address}} weight {{weight}} backup no-check{{/sampled}}
{{/available}}
{{/services}}
)";

// Caddy before 2.7, as in Debian 12, knows no weights. So an address is listed several times.
// Any default response timeout would cut off long requests, so the user must set the timeout.
// Caddy counts each unanswered try as an instance's failure, so one GET must not reach max_fails.
// A request that could not connect is always repeated. Any other needs an lb_retry_match:
// - The first lets a request wait if all instances are out. Caddy 2.6 would fail it.
// - The second repeats a GET once. Caddy has no counter, but path_regexp leaves its match behind,
//   and both 2.6 and 2.11 evaluate the lines with `not` in their order.
// Caddy 2.5 and older refuse lb_retry_match.
// A reload fails the requests that pause between two tries, so the pause is short.
constexpr std::string_view kCaddy = R"(# Written by conclave render.
:{{#set.port}}{{set.port}}{{/set.port}}{{^set.port}}8080{{/set.port}} {
{{#services}}
  handle_path /{{label}}/* {
    reverse_proxy {
{{#shares}}
      to {{address}}
{{/shares}}
      lb_policy random{{#set.caddy_2_5}}
      lb_try_duration 5s
      fail_duration 2s{{/set.caddy_2_5}}{{^set.caddy_2_5}}
      lb_try_duration {{#shares}}{{#first}}15s{{/first}}{{/shares}}{{^shares}}5s{{/shares}}
      lb_try_interval 50ms
      fail_duration 4s
      max_fails 3
      lb_retry_match {
        not vars_regexp {http.reverse_proxy.upstream.hostport} :
      }
      lb_retry_match {
        method GET
        not vars_regexp {http.regexp.repeated.0} /
        not not path_regexp repeated /
      }{{/set.caddy_2_5}}{{#set.check}}
      health_uri {{set.check}}
      health_timeout 2s
      health_interval 2s{{/set.check}}
      transport http {
        dial_timeout 1s
        keepalive 1s{{#set.timeout}}
        response_header_timeout {{set.timeout}}{{/set.timeout}}
      }
    }
  }
{{/services}}
}
)";

// The next three templates only recommend a connect timeout, because setting one would clash with
// the user's. HAProxy's `check` is omitted, as it would activate a default `option httpchk`.
// Backups are optional, because they would override the user's checks.
constexpr std::string_view kNginxUpstreams = R"(# Written by conclave render. Use in a location:
#   proxy_pass http://NAME;
#   proxy_set_header Host $host;
#   proxy_connect_timeout 1s;
#   proxy_next_upstream_timeout 30s;
{{#services}}
upstream {{caseless_label}} {
{{#available}}
  server {{address}} weight={{weight}} max_fails=1 fail_timeout=10s;{{#first}}{{^last}}
  server {{address}} weight={{weight}} max_fails=0 backup;{{/last}}{{/first}}{{^first}}
  server {{address}} weight={{weight}} max_fails=0 backup;{{/first}}
{{/available}}{{^available}}
  server 127.0.0.1:1 down;
{{/available}}
  keepalive 32;
  keepalive_timeout {{#set.idle}}{{set.idle}}{{/set.idle}}{{^set.idle}}1s{{/set.idle}};
}
{{/services}}
)";

constexpr std::string_view kHaproxyBackends = R"(# Written by conclave render. Use in a frontend:
#   default_backend NAME
# To get past a dead machine, render with --set spare=yes, and have in the defaults:
#   timeout connect 1s
#   option redispatch 1
#   default-server check inter 1s downinter 200ms fall 2 rise 1
#   default-server observe layer4 error-limit 1 on-error mark-down
{{#services}}

backend {{label}}
  default-server init-addr last,libc,none{{#set.spare}}
  option allbackups{{/set.spare}}
{{#available}}
  server {{label}} {{address}} weight {{weight}}{{#set.spare}}{{#sampled}}
  server {{label}}..spare {{address}} weight {{weight}} backup no-check{{/sampled}}{{/set.spare}}
{{/available}}
{{/services}}
)";

constexpr std::string_view kCaddyUpstreams =
    R"(# Written by conclave render. Use in a reverse_proxy:
#   import upstreams-NAME
#   lb_retries 20
#   transport http {
#     dial_timeout 1s
#     response_header_timeout 60s
#     keepalive 1s
#   }
{{#services}}
(upstreams-{{label}}) {
{{#shares}}
  to {{address}}
{{/shares}}
  fail_duration 2s{{^set.caddy_2_5}}
  max_fails 3
  lb_retry_match {
    not vars_regexp {http.reverse_proxy.upstream.hostport} :
  }
  lb_retry_match {
    method GET
    not vars_regexp {http.regexp.repeated.0} /
    not not path_regexp repeated /
  }{{/set.caddy_2_5}}
}
{{/services}}
)";

constexpr BuiltInTemplate kBuiltIn[] = {{"nginx-upstreams", kNginxUpstreams},
                                        {"haproxy-backends", kHaproxyBackends},
                                        {"caddy-upstreams", kCaddyUpstreams},
                                        {"nginx", kNginx},
                                        {"haproxy", kHaproxy},
                                        {"caddy", kCaddy}};

}  // namespace

std::span<const BuiltInTemplate> built_in_templates() {
  return kBuiltIn;
}

std::optional<std::string_view> built_in_template(std::string_view name) {
  for (const BuiltInTemplate& each : kBuiltIn) {
    if (each.name == name) return each.text;
  }
  return std::nullopt;
}

}  // namespace conclave::render
