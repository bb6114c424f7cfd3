# What the members need in a namespace that denies all traffic by default. Their ports 2379 and 2380 demand a certificate.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: conclave}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: conclave}}
  ingress:
    - ports: [{port: 2379}, {port: 2381}]
    - {ports: [{port: 2380}], from: [{podSelector: {matchLabels: {app.kubernetes.io/name: conclave}}}]}
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53}, {port: 5353, protocol: UDP}, {port: 5353}]  # OpenShift's DNS has 5353
    - {ports: [{port: 2379}, {port: 2380}], to: [{podSelector: {matchLabels: {app.kubernetes.io/name: conclave}}}]}
