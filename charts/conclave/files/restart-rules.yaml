# Only rbac.restartWorkloads grants these. Without list and watch, the operator polls each workload.
- apiGroups: [apps]
  resources: [deployments, statefulsets, daemonsets]
  verbs: [get, list, watch, patch]
# A rollout warns of CronJobs that use an export's object.
- apiGroups: [batch]
  resources: [cronjobs]
  verbs: [list]
- apiGroups: [argoproj.io]
  resources: [rollouts]
  verbs: [get, patch]
# A ConfigExport's trial is a ReplicaSet. It owns the copy of the candidate, so
# the operator needs no right to delete ConfigMaps or Secrets.
- apiGroups: [apps]
  resources: [replicasets]
  verbs: [list, create, patch, delete]
# The copy for an old pod template is owned by that template's revisions.
- apiGroups: [apps]
  resources: [controllerrevisions]
  verbs: [list]
