# A config management plugin for Argo CD. It renders a Helm chart, and protects the chart's ConfigMaps.
# This is a file for the repo server's sidecar, not a Kubernetes object. See docs/use/argocd.md.
apiVersion: argoproj.io/v1alpha1
kind: ConfigManagementPlugin
metadata:
  name: conclave
spec:
  parameters:
    static:
    - {name: raftcluster, title: "RaftCluster, as [NAMESPACE/]NAME", required: true}
    - {name: release-name, title: "Helm release; the default is the Application's name"}
    - {name: values-files, title: Values files, collectionType: array}
    - {name: values, title: "Values as YAML, which override the files"}
    - {name: copy-per-template, title: Start each new pod template on its own configuration, itemType: boolean, string: "true"}
    - {name: bake, title: Duration of each rollout step}
    - {name: policy, title: File with fields of the ConfigChannel's spec}
    - {name: skip, title: Comma-separated ConfigMaps to leave unprotected}
    - {name: keep-checksum, title: Comma-separated pod annotations to keep}
    - {name: remove-checksum, title: Comma-separated pod annotations to remove}
  generate:
    command: [sh, -euc]
    args:
    - |
      fail() {
        echo "conclave: $*" >&2
        exit 1
      }

      # Argo CD runs the script in the application's folder, inside a copy of the repository.
      here=$(pwd -P)
      repository=${here%"$(realpath -m "/${ARGOCD_APP_SOURCE_PATH:-}")"}

      # Prints a file's path. An Application mustn't read the sidecar's own files, and Helm splits a path at commas.
      repository_file() {
        path=$(realpath -e -- "$1") || fail "the repository has no file $1; name it relative to the chart"
        case $path in
        *,*) fail "the path of $1 has a comma; rename the file" ;;
        "$repository"/*) printf '%s\n' "$path" ;;
        *) fail "$1 is outside the repository; commit it, and name it relative to the chart" ;;
        esac
      }

      # Argo CD passes on any parameter, so a misspelled one would be ignored.
      known='RAFTCLUSTER|RELEASE_NAME|VALUES_FILES_[0-9]+|VALUES|COPY_PER_TEMPLATE|BAKE|POLICY|SKIP|KEEP_CHECKSUM|REMOVE_CHECKSUM'
      unknown=$(awk -v known="^PARAM_($known)\$" 'BEGIN { for (v in ENVIRON) if (v ~ /^PARAM_/ && v !~ known) print v }')
      [ -z "$unknown" ] || fail "the plugin doesn't take $unknown; correct the parameter's name, or its type (string or array)"
      [ -n "${PARAM_RAFTCLUSTER:-}" ] || fail "the parameter raftcluster is missing; add it to spec.source.plugin.parameters"

      # Argo CD expands its variables in Helm's parameters, but not in a plugin's.
      case ${PARAM_VALUES:-} in
      *'$ARGOCD_APP_'* | *'${ARGOCD_APP_'*) fail "the parameter values has a variable of Argo CD, which nothing expands; write its value instead" ;;
      esac

      work=$(mktemp -d)
      trap 'rm -rf "$work"' EXIT
      export HELM_CACHE_HOME="$work" HELM_CONFIG_HOME="$work" HELM_DATA_HOME="$work"

      helm dependency list --max-col-width 2000 . >"$work/dependencies"
      if grep -q 'missing[[:space:]]*$' "$work/dependencies"; then
        grep -Eo 'https?://[^[:space:]]+' "$work/dependencies" | sort -u | awk '{ print "repo" NR, $0 }' |
          while read -r name url; do helm repo add "$name" "$url"; done >&2
        helm dependency build . >&2
      fi

      # The name of an Application outside Argo CD's namespace has the prefix NAMESPACE_.
      release=${PARAM_RELEASE_NAME:-${ARGOCD_APP_NAME#*_}}

      set -- --name-template="$release" --include-crds ${ARGOCD_APP_NAMESPACE:+"--namespace=$ARGOCD_APP_NAMESPACE"} \
        ${KUBE_VERSION:+"--kube-version=$KUBE_VERSION"} ${KUBE_API_VERSIONS:+"--api-versions=$KUBE_API_VERSIONS"}
      index=0
      while name=$(printenv "PARAM_VALUES_FILES_$index"); do
        file=$(repository_file "$name")
        set -- "$@" --values="$file"
        index=$((index + 1))
      done
      printf '%s\n' "${PARAM_VALUES:-}" >"$work/values.yaml"
      # A pipe would hide Helm's failure.
      helm template . "$@" --values="$work/values.yaml" >"$work/manifests.yaml"

      policy=
      [ -z "${PARAM_POLICY:-}" ] || policy=$(repository_file "$PARAM_POLICY")
      conclave protect --post-render --raftcluster="$PARAM_RAFTCLUSTER" --name="$release" --report="$work/report" \
        ${ARGOCD_APP_NAMESPACE:+"--namespace=$ARGOCD_APP_NAMESPACE"} \
        ${PARAM_COPY_PER_TEMPLATE:+"--copy-per-template=$PARAM_COPY_PER_TEMPLATE"} \
        ${PARAM_BAKE:+"--bake=$PARAM_BAKE"} \
        ${policy:+"--policy=$policy"} \
        ${PARAM_SKIP:+"--skip=$PARAM_SKIP"} \
        ${PARAM_KEEP_CHECKSUM:+"--keep-checksum=$PARAM_KEEP_CHECKSUM"} \
        ${PARAM_REMOVE_CHECKSUM:+"--remove-checksum=$PARAM_REMOVE_CHECKSUM"} <"$work/manifests.yaml"
      # Argo CD hides the warnings of a plugin that succeeds.
      ! grep 'are in different sync waves' "$work/report" >&2
