# Settings of crd-ref-docs. make generate writes docs/reference/resources.md from templates/page.tpl.
processor:
  ignoreTypes: ["(RaftCluster|ConfigSet|ConfigExport|ConfigChannel)List$"]
  ignoreFields: ["TypeMeta$"]
render:
  kubernetesVersion: "1.34" # for links to the Kubernetes API reference
