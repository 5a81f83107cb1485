# A post-renderer for Helm 4. It runs conclave from the PATH, and appends each --post-renderer-args.
# See docs/use/protect.md.
apiVersion: v1
type: postrenderer/v1
name: conclave
version: 1.0.0
runtime: subprocess
runtimeConfig:
  platformCommand:
  - command: conclave
    args: [protect, --post-render]
