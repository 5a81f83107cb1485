# Only ConfigSets and ConfigExports need these. ConfigSets are patched for their finalizer.
- apiGroups: [conclave.dev]
  resources: [configsets, configexports]
  verbs: [get, list, watch]
- apiGroups: [conclave.dev]
  resources: [configsets, configsets/status, configexports/status]
  verbs: [patch]
