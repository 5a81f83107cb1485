# What the operator may do in the namespaces that it manages: exactly this, in
# either mode. The tests of the controller run with these rules.
- apiGroups: [conclave.dev]
  resources: [raftclusters]
  verbs: [get, list, watch]
- apiGroups: [conclave.dev]
  resources: [raftclusters/status]
  verbs: [patch]
# Owner references that block the owner's deletion need this.
- apiGroups: [conclave.dev]
  resources: [raftclusters/finalizers]
  verbs: [update]
# Server-side apply is a patch, and a create where there is nothing yet.
# StatefulSets are deleted only to correct the StorageClass or size of a cluster that has no
# volume yet, or, without their pods, to give new PVCs spec.inheritedMetadata.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps, services, serviceaccounts]
  verbs: [get, list, watch, create, patch]
# A cluster may come to need neither of these.
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [get, list, watch, create, patch, delete]
# Outdated pods are deleted, for their StatefulSet to make anew. One whose member is silent or
# about to be removed gets another label, by which the Service for clients leaves it out.
# A ConfigExport patches its failed trial pod, to stop it and keep its log.
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch, patch, delete]
# Volume claims are noted as the cluster's, asked to grow, made to go with the
# RaftCluster or to outlive it, and deleted once their member has been removed from
# it, or to correct the StorageClass or size of a cluster that has no volume yet. They are
# never made. A ConfigExport reads a Deployment's, whose access modes may rule out a trial.
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, patch, delete]
# Secrets are read by name: nothing lists or watches them. Tokens are made once,
# certificates are renewed, and a ConfigExport may write its own Secret.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, create, patch]
# Only spec.backup and spec.bootstrap.restore need these two.
- apiGroups: [batch]
  resources: [cronjobs]
  verbs: [get, create, patch, delete]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, list, create, patch, delete]
# Events are written, and listed where a volume claim or a pod waits: they tell why.
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create, patch, list]
