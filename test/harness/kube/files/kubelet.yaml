apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  anonymous: {enabled: true}
  webhook: {enabled: false}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
cgroupRoot: /{{.Group}}
failCgroupV1: false
failSwapOn: false
clusterDNS: ["{{.DNS}}"]
clusterDomain: {{.Domain}}
resolvConf: {{.Dir}}/resolv.conf
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
volumePluginDir: /var/lib/kubelet/volumeplugins
evictionHard:
  memory.available: 100Mi
  nodefs.available: 1%
  imagefs.available: 1%
# Never collect images: on a full disk those would go that no one can pull again.
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
# A lost node is noticed soon; see controllerManagerArgs.
nodeStatusUpdateFrequency: 2s
nodeLeaseDurationSeconds: 8
maxPods: 110
