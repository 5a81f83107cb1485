apiVersion: v2
name: conclave
description: The operator of Conclave, a replicated configuration service for Kubernetes
type: application
version: 0.13.0
appVersion: "0.13.0"
kubeVersion: ">= 1.32.0-0"
keywords: [configuration, raft, operator]
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Basic Install
  # A published chart has the digest of its own image here. It applies while image.tag is empty.
  conclave.dev/image-digest: ""
