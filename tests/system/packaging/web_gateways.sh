#!/usr/bin/env bash
# web_gateways.sh BUILD: follows gateways.md and render.md for nginx, HAProxy and Caddy, each on a machine of its own.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/gateway_site.sh"

fetch() { on "$1" "python3 -c 'import urllib.request as u; print(*sorted({u.urlopen(\"http://127.0.0.1:8080/\").read().decode() for _ in range(8)}))'"; }
reaches() { [ "$(fetch "$1")" = "$2" ]; }
follows() {
  eventually reaches "$1" '8001 8002'
  conclave override web 8002 --status down
  eventually reaches "$1" 8001
  conclave override web 8002 --clear
  eventually reaches "$1" '8001 8002'
}
is_stuck() { [[ $(conclave status) == *'has refused the reload'* ]]; }
attempts() { on 4 'journalctl -u haproxy | grep -c "cannot bind socket"'; }

for port in 8001 8002; do
  on 100 "mkdir $port; printf $port | tee $port/index.html > $port/health
    systemd-run -q --setenv HOME=/root bash -c '. /root/conclave-ca/admin.env
      exec conclave register web 10.0.0.100:$port --id $port -- python3 -m http.server -d /opt/$port $port'"
done

gateway 2 nginx
on 2 "$(example gateways.md render-nginx-upstreams)"
eventually on 2 'journalctl -u conclave-render@nginx-upstreams | grep "is new$"'
example gateways.md site.conf | on 2 "cat > $(named_after 'Save your site as'); systemctl reload nginx"
follows 2

echo "$SECONDS s: the unit of register"
conclave setup client gateway-2 --for "'register web'" > /dev/null
on 2 "mkdir 8003; printf 8003 > 8003/index.html
  printf '#!/bin/sh\\nexec python3 -m http.server -d /opt/8003 8003' | install /dev/stdin /usr/local/bin/serve"
example tutorial-gateway.md ARGUMENTS= | sed s/8080/8003/ | on 2 'cat > /etc/conclave/register-web; systemctl enable --now conclave-register@web'
eventually reaches 2 '8001 8002 8003'
on 2 'systemctl stop conclave-register@web; ! systemctl is-failed conclave-register@web'
reaches 2 '8001 8002'
on 2 '! journalctl -u conclave-render@nginx-upstreams | grep -E "is new, but|stays as it is"'
power_off 2

gateway 3 HAProxy
in_background 3 'conclave dns'
example gateways.md haproxy.cfg | on 3 'cat >> /etc/haproxy/haproxy.cfg'
# One HAProxy can serve the databases, too.
append_to_haproxy 3 haproxy-databases.cfg
on 3 'systemctl restart haproxy'
follows 3
power_off 3

# shellcheck disable=SC2016  # The backquotes are Markdown's.
gateway 4 'HAProxy with `render`'
on 4 "$(example gateways.md EXTRAOPTS)"
eventually on 4 'journalctl -u conclave-render@haproxy-backends | grep "is new$"'
append_to_haproxy 4 haproxy-render.cfg
on 4 'systemctl reload haproxy'
follows 4

echo "$SECONDS s: HAProxy refuses a reload"
on 4 'systemd-run -q --unit squatter python3 -m http.server -b 127.0.0.1 9000; echo "  bind 127.0.0.1:9000" >> /etc/haproxy/haproxy.cfg'
eventually on 4 ': > /dev/tcp/127.0.0.1/9000'
conclave override web 8002 --status down
eventually is_stuck
(($(attempts) < 3))
eventually reaches 4 '8001 8002'
on 4 'systemctl stop squatter; systemctl reload conclave-render@haproxy-backends'
eventually reaches 4 8001
eventually conclave status
conclave override web 8002 --clear
power_off 4

gateway 5 Caddy
in_background 5 'conclave dns'
on 5 "cp /etc/caddy/Caddyfile packaged; cp $shipped/dns.Caddyfile /etc/caddy/Caddyfile; systemctl reload caddy"
follows 5
on 5 'systemctl stop bridge; cp packaged /etc/caddy/Caddyfile; systemctl restart caddy'
on 5 "$(example gateways.md render-caddy-upstreams)"
eventually on 5 'journalctl -u conclave-render@caddy-upstreams | grep "is new$"'
on 5 "cp $shipped/render.Caddyfile /etc/caddy/Caddyfile; systemctl reload caddy"
follows 5
echo "all is well"
