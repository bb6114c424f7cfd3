# A cluster of three members, with TLS. The members wait for the Secret conclave-members; docs/containers.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: conclave
resources:
  - members.yaml
  # - network-policy.yaml
# Name your copy of the image here.
images:
  - name: conclave
    newName: conclave
    newTag: latest
