# An application needs DNS and the members' client port. Add whatever else your program connects to.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: web}}
  ingress:
    - ports: [{port: 8080}]
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53}, {port: 5353, protocol: UDP}, {port: 5353}]  # OpenShift's DNS has 5353
    - {ports: [{port: 2379}], to: [{namespaceSelector: {}, podSelector: {matchLabels: {app.kubernetes.io/name: conclave}}}]}
