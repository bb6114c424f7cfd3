# An application that registers itself. Its pods wait for the Secret web-conclave; docs/containers.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: conclave
resources:
  - web.yaml
  # - network-policy.yaml
# Name your copy of the image here.
images:
  - name: conclave
    newName: conclave
    newTag: latest
