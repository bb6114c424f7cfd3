# Three members and two copies of a small application, for one machine. See docs/containers.md.
# The members have neither TLS nor users. So they publish no port, and their network is closed to other machines.
name: conclave

x-container: &container
  image: ${CONCLAVE_IMAGE:-conclave}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  networks: [conclave]

x-member: &member
  <<: *container
  environment:
    CONCLAVE_INITIAL_CLUSTER: a=http://conclave-a:2380,b=http://conclave-b:2380,c=http://conclave-c:2380
    # A member with an empty volume asks the others whether it should found the cluster, recover or wait.
    CONCLAVE_INITIAL_CLUSTER_STATE: auto
    CONCLAVE_DATA_DIR: /var/lib/conclave/data
    CONCLAVE_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    CONCLAVE_LISTEN_PEER_URLS: http://0.0.0.0:2380
    # Every container on this network may read and change everything.
    CONCLAVE_TRUST_NETWORK: "true"
  # /readyz passes when the member has its vote, so that the next member may stop. The image has no curl.
  healthcheck:
    test:
      - CMD
      - bash
      - -ec
      - |
        exec 3<> /dev/tcp/127.0.0.1/2379
        printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
        head -n 1 <&3 | grep ' 200 '
    interval: 2s
    timeout: 10s
    start_period: 1m

services:
  conclave-a:
    <<: *member
    command: --name a --advertise-client-urls http://conclave-a:2379 --initial-advertise-peer-urls http://conclave-a:2380
    volumes: ["data-a:/var/lib/conclave"]
  conclave-b:
    <<: *member
    command: --name b --advertise-client-urls http://conclave-b:2379 --initial-advertise-peer-urls http://conclave-b:2380
    volumes: ["data-b:/var/lib/conclave"]
  conclave-c:
    <<: *member
    command: --name c --advertise-client-urls http://conclave-c:2379 --initial-advertise-peer-urls http://conclave-c:2380
    volumes: ["data-c:/var/lib/conclave"]

  # Each copy registers its address, and the copies take turns at one job. Your program goes in place of the loop.
  # The loop listens on no port, so --check true turns the health check off. Remove that flag for your program.
  worker:
    <<: *container
    deploy:
      replicas: 2
    depends_on:
      conclave-a: {condition: service_healthy}
      conclave-b: {condition: service_healthy}
      conclave-c: {condition: service_healthy}
    environment:
      CONCLAVE_ENDPOINTS: conclave-a:2379,conclave-b:2379,conclave-c:2379
    entrypoint:
      - sh
      - -c
      - |
        exec conclave register worker "$$(hostname -i | cut -d ' ' -f 1):8080" --check true -- sh -c '
          while sleep 1; do
            conclave lock report -- sh -c "echo $$(hostname) has the lock; sleep 2"
          done'

networks:
  conclave:
    internal: true

volumes:
  data-a:
  data-b:
  data-c:
