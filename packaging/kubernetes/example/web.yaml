# Each pod is listed as an instance of the service web while it answers. When Kubernetes stops a pod, the instance first
# drains, and only then does the program get SIGTERM. For your own program, copy /usr/bin/conclave into its image.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: web
  template:
    metadata:
      labels:
        app.kubernetes.io/name: web
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This time must cover --drain and your program's own shutdown.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: web
          image: conclave
          command:
            - conclave
            - register
            - web
            - $(POD_IP):8080
            - --id=$(POD_NAME)
            - --check=http://$(POD_IP):8080/
            - --drain=5s
            - --
          # Your program goes here. This one answers every request with "hello".
          args:
            - perl
            - -MIO::Socket::INET
            - -e
            - |
              $SIG{PIPE} = "IGNORE";
              my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 16, ReuseAddr => 1) or die $!;
              while (my $client = $server->accept) {
                while (<$client>) { last unless /\S/ }
                print $client "HTTP/1.0 200 OK\r\nContent-Length: 6\r\n\r\nhello\n";
                close $client;
              }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            - name: POD_IP
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: status.podIP
            - {name: CONCLAVE_ENDPOINTS, value: "https://conclave.conclave.svc:2379"}
            - {name: CONCLAVE_CACERT, value: /etc/conclave/ca.pem}
            - {name: CONCLAVE_CERT, value: /etc/conclave/client.pem}
            - {name: CONCLAVE_KEY, value: /etc/conclave/client.key}
          ports:
            - {name: http, containerPort: 8080}
          readinessProbe:
            httpGet: {path: /, port: http}
            periodSeconds: 2
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: 400m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: certificates
              mountPath: /etc/conclave
              readOnly: true
      volumes:
        - name: certificates
          secret:
            secretName: web-conclave
            defaultMode: 0440
