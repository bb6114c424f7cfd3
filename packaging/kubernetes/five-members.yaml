# A patch that makes room for two more members. docs/containers.md says how to apply it, and how to add them.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: conclave
spec:
  replicas: 5
  template:
    spec:
      containers:
        - name: conclaved
          env:
            # A variable can refer only to the variables above it, and kustomize moves a patch's variables to the top.
            - name: NAMESPACE
            - name: DOMAIN
            - name: CONCLAVE_INITIAL_CLUSTER
              value: "conclave-0=https://conclave-0.$(DOMAIN):2380,\
                conclave-1=https://conclave-1.$(DOMAIN):2380,\
                conclave-2=https://conclave-2.$(DOMAIN):2380,\
                conclave-3=https://conclave-3.$(DOMAIN):2380,\
                conclave-4=https://conclave-4.$(DOMAIN):2380"
