# Only ConfigSets, ConfigExports and ConfigChannels need these. ConfigSets and ConfigChannels are patched for their finalizers.
- apiGroups: [conclave.dev]
  resources: [configsets, configexports, configchannels]
  verbs: [get, list, watch]
- apiGroups: [conclave.dev]
  resources: [configsets, configchannels, configsets/status, configexports/status, configchannels/status]
  verbs: [patch]
